// Removes replicas that have left their range or whose range was absorbed.
//
// A scheduled removal waits until the replica has replayed its splits, given up its leadership and
// released its followers. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_LIFECYCLE_REMOVALS_H_
#define RASPUTIN_RANGE_LIFECYCLE_REMOVALS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "consensus/core/message.h"
#include "range/leases/lease_peers.h"
#include "range/lifecycle/absorbed_ranges.h"
#include "range/lifecycle/flush_ahead.h"
#include "range/lifecycle/replica_starter.h"
#include "range/lifecycle/tombstones.h"
#include "range/lifecycle/unknown_ranges.h"
#include "range/replica/replica.h"
#include "range/state/outbox.h"
#include "range/state/replica_table.h"
#include "range/types/ports.h"
#include "range/types/request.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::range {

class Removals {
 public:
  // Arguments passed by pointer must outlive the object.
  Removals(consensus::Duration lease_duration, Observer* observer, ReplicaTable* replicas,
           Outbox* outbox, LeasePeers* peers, Tombstones* tombstones, AbsorbedRanges* absorbed,
           ReplicaStarter* starter, UnknownRanges* unknown);

  // Schedules the removal of the range's replicas up to that id, unless one is scheduled already.
  void Schedule(const ClockReading& now, const RangeDescriptor& descriptor, ReplicaId up_to);
  // Does the same, but waits one lease duration, so that a former leader's release arrives [H-11].
  void ScheduleAfterLease(const ClockReading& now, const RangeDescriptor& descriptor,
                          ReplicaId up_to);
  // Handles a consensus::Removed message from another store.
  void OnNotice(const ClockReading& now, const consensus::Message& message);
  bool IsScheduled(RangeId range) const { return scheduled_.count(range) != 0; }
  // Returns whether a scheduled removal will delete some keys of `descriptor`.
  bool WillDeleteKeysOf(const RangeDescriptor& descriptor) const;

  // Carries out the removals that are due and adds their ranges to `removed`. Everything applied
  // must have been written to the engine.
  absl::Status Run(const ClockReading& now, std::vector<RangeId>* removed);
  consensus::Instant NextDeadline() const;
  uint64_t removed_count() const { return removed_count_; }

  // Remembers that `left` absorbed a range, and drops that range's replica at once. Its rows must
  // already be deleted or belong to `left`. The caller takes care of its log.
  void DropAbsorbed(const storage::v1::AbsorbedRange& absorbed, const RangeDescriptor& left);

 private:
  struct Removal {
    ReplicaId up_to;
    RangeDescriptor descriptor;                          // The keys within its bounds are deleted.
    consensus::Instant at;                               // The next attempt is due then.
    std::optional<storage::v1::AbsorbedRange> absorbed;  // This is set if a merge is the reason.
    consensus::Instant waits_until;  // Ends the wait for releases. It is unset before that wait.
    FlushAhead flush_ahead{};
  };

  void OnAbsorbed(const ClockReading& now, const Replica& replica, const absl::Cord& encoded);
  // Returns true and sets the time of the next attempt, if the replica cannot go yet.
  bool MustStay(const ClockReading& now, Replica* replica, Removal* removal);
  bool WaitsForReleases(const ClockReading& now, Replica* replica, Removal* removal);

  const consensus::Duration lease_duration_;
  Observer* const observer_;
  ReplicaTable* const replicas_;
  Outbox* const outbox_;
  LeasePeers* const peers_;
  Tombstones* const tombstones_;
  AbsorbedRanges* const absorbed_;
  ReplicaStarter* const starter_;
  UnknownRanges* const unknown_;

  std::map<RangeId, Removal> scheduled_;
  uint64_t removed_count_ = 0;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_LIFECYCLE_REMOVALS_H_
