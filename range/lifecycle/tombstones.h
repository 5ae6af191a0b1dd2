// Deletes the stored state of removed replicas, and remembers that they were removed.
//
// A tombstone holds the highest removed replica id of a range. No replica up to that id ever lives
// on this store again. Removals decides when a replica goes. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_LIFECYCLE_TOMBSTONES_H_
#define RASPUTIN_RANGE_LIFECYCLE_TOMBSTONES_H_

#include <map>
#include <optional>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "consensus/log/shared_log.h"
#include "kv/engine/engine.h"
#include "kv/engine/indexed_batch.h"
#include "range/types/request.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::range {

class Tombstones {
 public:
  // Arguments passed by pointer must outlive the object.
  Tombstones(kv::Engine* engine, kv::IndexedBatch* batch, consensus::log::SharedLog* log);

  // Returns whether this replica id was removed from the store.
  bool Covers(RangeId range, ReplicaId replica) const;
  // Takes over a tombstone that recovery found in the engine.
  void Restore(RangeId range, ReplicaId up_to) { highest_[range] = up_to; }
  // Replaces the range's rows by a tombstone and the record `absorbed`, if any, atomically and
  // durably. Then it removes the range's log. RESOURCE_EXHAUSTED means that the disk is full and
  // nothing has changed.
  absl::Status DeleteState(const RangeDescriptor& descriptor, ReplicaId up_to,
                           const std::optional<storage::v1::AbsorbedRange>& absorbed);
  // Returns whether a log that begins after `start` must belong to a later replica than the removed
  // one. It is false if the removal has not recorded how far its replica had come.
  absl::StatusOr<bool> IsOfLaterReplica(RangeId range, consensus::Index start) const;
  kv::Engine* engine() const { return engine_; }

 private:
  kv::Engine* const engine_;
  kv::IndexedBatch* const batch_;
  consensus::log::SharedLog* const log_;

  std::map<RangeId, ReplicaId> highest_;
};

// Returns the record that removes a range from the shared log.
consensus::log::RangeAppend LogRemovalOf(RangeId range);

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_LIFECYCLE_TOMBSTONES_H_
