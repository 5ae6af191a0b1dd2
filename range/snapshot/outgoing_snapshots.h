// Runs the snapshot transfers that leave a store [H-13], within its limits on number and rate.
//
// A snapshot shows only committed, applied state, so a follower may send one as well as a leader.
// SnapshotSender paces a single transfer. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_SNAPSHOT_OUTGOING_SNAPSHOTS_H_
#define RASPUTIN_RANGE_SNAPSHOT_OUTGOING_SNAPSHOTS_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "absl/status/status.h"
#include "consensus/core/message.h"
#include "consensus/log/shared_log.h"
#include "kv/engine/engine.h"
#include "kv/engine/indexed_batch.h"
#include "range/lifecycle/absorbed_ranges.h"
#include "range/snapshot/copy_pace.h"
#include "range/snapshot/receivers.h"
#include "range/snapshot/snapshot_sender.h"
#include "range/snapshot/snapshot_source.h"
#include "range/snapshot/token_bucket.h"
#include "range/state/outbox.h"
#include "range/state/replica_table.h"
#include "range/state/store_options.h"
#include "range/types/ports.h"
#include "range/types/request.h"

namespace rasputin::range {

class OutgoingSnapshots {
 public:
  // Arguments passed by pointer must outlive the object.
  OutgoingSnapshots(const StoreOptions* options, const kv::Engine* engine,
                    const kv::IndexedBatch* batch, const consensus::log::SharedLog* log,
                    ReplicaTable* replicas, Outbox* outbox, const AbsorbedRanges* absorbed,
                    CopyPace* pace, const ClockReading& now);
  OutgoingSnapshots(const OutgoingSnapshots&) = delete;
  OutgoingSnapshots& operator=(const OutgoingSnapshots&) = delete;

  // Queues a snapshot of `range` for `member`.
  void Enqueue(RangeId range, ReplicaId member) { queued_.try_emplace({range, member}); }
  // Ends all transfers of the range, without telling its group.
  void Cancel(RangeId range);
  // Begins queued transfers as far as the limit allows. The batch must be empty (CHECK).
  void BeginTransfers(const ClockReading& now);
  // Sends the chunks that are due, and reports finished transfers to their groups.
  absl::Status PumpTransfers(const ClockReading& now);
  void OnAck(const ClockReading& now, const consensus::Message& message);
  // The link to the store `to` has carried a further part of a chunk of the range.
  void OnChunkAdvanced(const ClockReading& now, RangeId range, StoreId to);
  Receivers& receivers() { return receivers_; }
  consensus::Instant NextDeadline() const;

  // See StoreCounters.
  uint64_t begun_count() const { return begun_count_; }
  uint64_t sent_count() const { return sent_count_; }
  uint64_t bytes_sent() const { return bytes_sent_; }

 private:
  using Transfer = std::pair<RangeId, ReplicaId>;  // Names the range and the receiving member.
  struct Outgoing {
    StoreId to_store;
    uint64_t size_bytes = 0;
    std::shared_ptr<SnapshotSource> source;
    std::unique_ptr<SnapshotSender> sender;
  };

  // Estimates what the range takes on the disk, with its history.
  uint64_t SizeOf(RangeId range) const;
  // Returns whether there are fewer transfers than the limit, or else only large ones.
  bool MayBeginSmall() const;
  void BeginTransfer(const ClockReading& now, const Transfer& transfer);
  absl::Status PumpTransfer(const ClockReading& now, const Transfer& transfer);
  // Returns the limit for SnapshotSender::LimitWindow of a transfer to this store.
  uint64_t WindowBytes(const ClockReading& now, StoreId to) const;

  const StoreOptions* const options_;
  const kv::Engine* const engine_;
  const kv::IndexedBatch* const batch_;
  const consensus::log::SharedLog* const log_;
  ReplicaTable* const replicas_;
  Outbox* const outbox_;
  const AbsorbedRanges* const absorbed_;
  CopyPace* const pace_;

  uint64_t
      next_snapshot_id_;  // Starts at the wall time, to lie above the ids of earlier processes.
  TokenBucket bucket_;
  // The size is looked up once, when only a small transfer could begin.
  std::map<Transfer, std::optional<uint64_t>> queued_;
  std::map<Transfer, Outgoing> transfers_;
  Receivers receivers_{options_, log_, replicas_};
  Transfer sent_last_;
  uint64_t origin_sequence_;  // The context's, which each proposal advances, as it was last seen.
  consensus::Instant writes_until_ = consensus::Instant::min();  // Appends are expected until then.
  uint64_t begun_count_ = 0;
  uint64_t sent_count_ = 0;
  uint64_t bytes_sent_ = 0;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_SNAPSHOT_OUTGOING_SNAPSHOTS_H_
