// Computes until when a quorum is bound to this leader [H-6].
//
// It reads the leases of stores through LeaseView, and the members' bindings from the replicator.
// It changes neither. The class is not thread-safe.

#ifndef RASPUTIN_CONSENSUS_CORE_LEADER_LEASE_H_
#define RASPUTIN_CONSENSUS_CORE_LEADER_LEASE_H_

#include <cstdint>
#include <optional>

#include "consensus/core/core_state.h"
#include "consensus/core/replicator.h"

namespace rasputin::consensus {

class LeaderLease {
 public:
  // The arguments must outlive the object.
  LeaderLease(CoreState* state, const Replicator* replicator)
      : state_(state), replicator_(replicator) {}

  // Begins a term that this replica leads. `is_kept` if the lease of the last one goes on [H-12].
  void Begin(bool is_kept);
  void Forget() { had_lease_ = false; }
  // Whatever changes the configuration or a member's `bound_epoch` must call this.
  void Invalidate() { lease_revision_ = 0; }
  // Notices that the lease has begun. Returns a reason if it has ended or never came [H-7].
  std::optional<AbdicationReason> Check();
  // Returns when Check must be called.
  Instant NextDeadline() const;

  // See Core::LeaseEnd. It is cached.
  DualInstant End() const;
  // With `held`, it counts the support that LeaseView::HeldSupportFrom reports.
  DualInstant EndOver(const Configuration& configuration, bool held) const;
  bool IsValid(const ClockReading& now) const;
  // Returns whether the lease is valid, or is expected to return [S-16].
  bool IsHeld(const ClockReading& now) const;
  bool IsServingLeader(const ClockReading& now) const;
  bool had_lease() const { return had_lease_; }

 private:
  CoreState* const state_;
  const Replicator* const replicator_;

  Instant leader_since_;
  bool had_lease_ = false;
  // The end is valid while `lease_revision_` equals LeaseView::Revision().
  mutable DualInstant lease_end_;
  mutable uint64_t lease_revision_ = 0;
};

}  // namespace rasputin::consensus

#endif  // RASPUTIN_CONSENSUS_CORE_LEADER_LEASE_H_
