// Applies the committed entries of all replicas in one engine batch.
//
// Answers and effects are released only after the batch is written. If the engine refuses the
// batch, the store is *stalled*: the batch is kept, and nothing more is applied until a retry
// succeeds. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_TURN_APPLIER_H_
#define RASPUTIN_RANGE_TURN_APPLIER_H_

#include <algorithm>
#include <set>
#include <vector>

#include "absl/status/status.h"
#include "kv/engine/engine.h"
#include "kv/engine/indexed_batch.h"
#include "range/lifecycle/merge_waits.h"
#include "range/replica/replica.h"
#include "range/state/outbox.h"
#include "range/state/replica_table.h"
#include "range/turn/effect_handler.h"
#include "range/turn/log_truncator.h"
#include "range/turn/write_pacer.h"
#include "range/types/ports.h"

namespace rasputin::range {

class Applier {
 public:
  // Arguments passed by pointer must outlive the object.
  Applier(const kv::Engine* engine, kv::IndexedBatch* batch, Observer* observer,
          ReplicaTable* replicas, Outbox* outbox, MergeWaits* merge_waits, LogTruncator* truncator,
          EffectHandler* effects);
  Applier(const Applier&) = delete;
  Applier& operator=(const Applier&) = delete;

  // Notes that the replica has committed entries that are durable on this store.
  void Enqueue(Replica* replica);
  // Returns how many bytes of committed entries each of this many more replicas may read from the
  // log.
  uint64_t ReadAheadBytes(size_t replicas) const;
  // Fills and writes one batch. An error must stop the store [H-18].
  absl::Status ApplyAll(const ClockReading& now);
  // Returns when to look again at the replicas that wait for a sync of the blob files.
  consensus::Instant NextDeadline() const { return wake_at_; }

  const WritePacer& pacer() const { return pacer_; }
  uint64_t written_bytes() const { return written_bytes_; }
  bool stalled() const { return pacer_.stalled(); }
  // Returns whether the replica has applied entries to a batch that is not written yet.
  bool HasUnwritten(const Replica* replica) const {
    return std::find(in_batch_.begin(), in_batch_.end(), replica) != in_batch_.end();
  }

 private:
  absl::Status FillBatch(const ClockReading& now, const std::vector<Replica*>& applying);
  // Follows each ReplicaApplier::ApplyCommitted, before the batch is written.
  void OnApplied(const ClockReading& now, Replica* replica, bool applied_any);
  absl::Status OnBatchWritten(const ClockReading& now, bool had_stalled);

  const kv::Engine* const engine_;
  kv::IndexedBatch* const batch_;
  Observer* const observer_;
  ReplicaTable* const replicas_;
  Outbox* const outbox_;
  MergeWaits* const merge_waits_;
  LogTruncator* const truncator_;
  EffectHandler* const effects_;

  WritePacer pacer_;
  uint64_t written_bytes_ = 0;
  std::vector<Replica*> applying_;
  std::vector<Replica*> in_batch_;
  std::set<RangeId> awaiting_sync_;
  std::set<RangeId> awaiting_engine_;  // These are woken when the stall ends.
  consensus::Instant wake_at_ = consensus::Instant::max();
  ApplyResults results_;  // These are released when the batch is written.
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TURN_APPLIER_H_
