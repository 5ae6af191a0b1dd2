// Takes office, appends and commits, changes members, and ends or hands over the leadership [H-7]
// [H-9] [H-11] [H-14].
//
// A leader that meets a higher term stands for election without ceasing to lead [H-12]. The order
// in StopLeading is a rule: the replica is first unable to serve, and then releases. The arguments
// for safety are in consensus/README.md. The class is not thread-safe.

#ifndef RASPUTIN_CONSENSUS_CORE_LEADERSHIP_H_
#define RASPUTIN_CONSENSUS_CORE_LEADERSHIP_H_

#include <cstdint>
#include <map>
#include <utility>

#include "absl/strings/cord.h"
#include "consensus/core/campaign.h"
#include "consensus/core/core_state.h"
#include "consensus/core/leader_lease.h"
#include "consensus/core/releases.h"
#include "consensus/core/replicator.h"
#include "consensus/core/short_queue.h"

namespace rasputin::consensus {

class Leadership {
 public:
  // The arguments must outlive the object.
  Leadership(CoreState* state, Campaign* campaign, Replicator* replicator, LeaderLease* lease,
             Releases* releases)
      : state_(state),
        campaign_(campaign),
        replicator_(replicator),
        lease_(lease),
        releases_(releases) {}

  void OnVoteReply(const Message& m, const VoteReply& reply);
  // Takes office if the campaign has won.
  void CountVotes();
  void BecomeLeader();
  void StopLeading(AbdicationReason reason, ReplicaId target);
  // Call this if Campaign::OnProbeReply says so.
  void OnReelectionProbeReply();
  // It is the hard state's term, or the one below it while the reelection is kVoting.
  Term led_term() const { return led_term_; }

  // See Core. These may be called in any role.
  ProposeResult Propose(const ClockReading& now, absl::Cord command, Announce announce);
  ProposeResult ProposeConfiguration(const ClockReading& now, const Configuration& target);
  bool TransferLeadership(const ClockReading& now, ReplicaId target);
  bool MayServeRead(const ClockReading& now) const;
  bool IsEstablished(const ClockReading& now) const;
  void OnAppendReply(const Message& m, const AppendReply& reply);
  void OnReleaseQuery(const Message& m, const ReleaseQuery& query);
  void OnEntriesAdvanced(const ClockReading& now, StoreId peer);

  // Only a leader calls these.
  void CheckLease();
  void Tick();
  // Returns whether no lease of a store has changed since the last Tick.
  bool HasTickedLeases() const { return ticked_revision_ == state_->leases->Revision(); }
  Instant NextDeadline() const;
  void AdvanceCommit();
  void OnCommitted();
  void OnApplied();

 private:
  void AppendOwn(EntryType type, absl::Cord payload);
  void ForgetLeadership();
  void CheckTransfer();
  void AbortTransfer();

  ProposeStatus JudgeChange(const Configuration& target, Configuration* next) const;
  bool NewVotersAreReady(const Configuration& next) const;
  void LeaveJoint();
  void LeaveIfRemoved();

  void MeetHigherTerm(const Message& m);
  bool VotersUpholdLease() const;
  bool AwaitsCountedVotes() const;
  void TickReelection();

  CoreState* const state_;
  Campaign* const campaign_;
  Replicator* const replicator_;
  LeaderLease* const lease_;
  Releases* const releases_;

  // These are valid while the replica leads.
  Term led_term_;
  Index read_floor_;     // No read is served before this is applied [H-10] [H-12].
  Instant progress_at_;  // A commit or a follower last advanced then, or waiting began [H-7].
  uint64_t ticked_revision_ = 0;
  std::map<ReplicaId, StoreId> former_members_;         // They have left during this leadership.
  ShortQueue<std::pair<Index, uint64_t>> uncommitted_;  // It has the size of each such entry.
  uint64_t uncommitted_bytes_ = 0;
  ReplicaId transfer_target_;
  Instant transfer_ends_ = Instant::max();
};

}  // namespace rasputin::consensus

#endif  // RASPUTIN_CONSENSUS_CORE_LEADERSHIP_H_
