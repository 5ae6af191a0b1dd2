// The inside of Core: it gives each input to the right part, and hands their effects out as a
// Ready.
//
// The parts share a CoreState, and each knows only those that are declared before it. Invariants
// that hold between calls are in testing/core_invariants.cc. The class is private to this folder,
// and not thread-safe.

#ifndef RASPUTIN_CONSENSUS_CORE_CORE_IMPL_H_
#define RASPUTIN_CONSENSUS_CORE_CORE_IMPL_H_

#include <cstdint>

#include "consensus/core/campaign.h"
#include "consensus/core/core.h"
#include "consensus/core/core_state.h"
#include "consensus/core/follower.h"
#include "consensus/core/leader_lease.h"
#include "consensus/core/leadership.h"
#include "consensus/core/releases.h"
#include "consensus/core/replicator.h"
#include "consensus/core/voter.h"

namespace rasputin::consensus {

class Core::Impl {
 public:
  Impl(const CoreOptions& options, const InitialState& initial, const LogView* log,
       const LeaseView* leases, const ClockReading& now);

  // These are the methods of Core that concern several parts.
  void Tick(const ClockReading& now);
  void Step(const ClockReading& now, const Message& message);
  Ready TakeReady();
  bool HasReady() const;
  void OnPersisted(const ClockReading& now, uint64_t persist_sequence);
  void OnApplied(Index applied);
  void LimitUnapplied(uint64_t bytes);
  void LearnCommitted(const ClockReading& now, LogPosition position);
  Instant NextDeadline() const;
  void PrefetchTables() const;

 private:
  friend class Core;
  friend class CoreInvariants;

  // Notices ends of bindings and leases that passed since the last input.
  void Refresh();
  // Returns whether this replica leads, and a tick would find nothing to do.
  bool LeadsUndisturbed() const;
  // Returns up to where committed entries may be handed out to be applied.
  Index ApplicableUntil() const;
  void EmitCommitted();
  void StopDamaged();  // [H-18]

  CoreState state_;
  Campaign campaign_{&state_};
  Replicator replicator_{&state_};
  LeaderLease lease_{&state_, &replicator_};
  Releases releases_{&state_};
  Leadership leadership_{&state_, &campaign_, &replicator_, &lease_, &releases_};
  Follower follower_{&state_, &campaign_, &leadership_};
  Voter voter_{&state_, &campaign_, &follower_};

  Index handed_out_;               // Entries up to this one were given to the owner to apply.
  uint64_t handed_out_bytes_ = 0;  // It counts the payloads since all of them were last applied.
  uint64_t unapplied_limit_ = state_.options.max_unapplied_bytes;
  uint64_t persist_sequence_ = 0;
  uint64_t persisted_sequence_ = 0;
  // The last term that was handed out to be written, and the Ready that first carried it.
  Term written_term_;
  uint64_t term_sequence_ = 0;
};

}  // namespace rasputin::consensus

#endif  // RASPUTIN_CONSENSUS_CORE_CORE_IMPL_H_
