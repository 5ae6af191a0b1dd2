// Keeps the event loop side's copy of the store leases current, and wakes the replicas that a
// change affects.
//
// Idle groups have no timers. Time alone can only end the support that a leader counts on, or
// withdraw the epoch that a follower is bound to. This class watches both for all groups. It is not
// thread-safe.

#ifndef RASPUTIN_RANGE_LEASES_LEASE_WATCHER_H_
#define RASPUTIN_RANGE_LEASES_LEASE_WATCHER_H_

#include <cstdint>
#include <map>
#include <vector>

#include "consensus/lease/lease_table.h"
#include "range/state/replica_table.h"
#include "range/types/ports.h"
#include "range/types/request.h"

namespace rasputin::range {

class LeaseWatcher {
 public:
  // Arguments passed by pointer must outlive the object.
  LeaseWatcher(consensus::lease::LeaseTable* leases, ReplicaTable* replicas,
               const ClockReading& now);

  // Applies updates from the lease side, in order. Returns whether some support has begun.
  bool OnUpdates(const ClockReading& now,
                 const std::vector<consensus::lease::LeaseUpdate>& updates);
  // Suspends the peers' support if the wall clock has jumped ahead. A pause of the whole machine
  // may show only there [S-8]. The lease thread notices it within its period, and the event loop
  // must not serve from a lease until then.
  void WatchWallClock(const ClockReading& now);
  // Wakes the leaders if the held support of some store has ended. On each clock a held lease is
  // the median of these ends, so leaders need no timers (CoreOptions::watches_lease_end).
  void WakeEndedLeases(const ClockReading& now);
  // Returns when WakeEndedLeases next has work.
  consensus::Instant NextDeadline() const;
  // See Store::ListSupporting.
  std::vector<StoreId> ListSupporting(const ClockReading& now) const;

 private:
  struct PeerLease {
    consensus::DualInstant until;  // The support keeps a leader from abdicating until then.
    consensus::Epoch own_epoch;
    consensus::Epoch supported_epoch;
    consensus::Epoch lowest_accepted;
    // Has a bit for each clock on which `until` had passed when leaders were last woken.
    uint8_t passed = 3;
  };

  // Wakes all leaders if `leaders` is set, and the followers bound to `peer` if `bound` is.
  void WakeAfterLeaseChange(StoreId peer, bool leaders, bool bound);

  consensus::lease::LeaseTable* const leases_;
  ReplicaTable* const replicas_;

  ClockReading last_reading_;
  consensus::Instant last_turn_;
  consensus::Instant last_turn_raw_;
  std::map<StoreId, PeerLease> peers_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_LEASES_LEASE_WATCHER_H_
