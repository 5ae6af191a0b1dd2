// A replica's own attempts to be elected, and the timer that begins them [H-2] [H-3] [H-5].
//
// A campaign probes, which changes nothing anywhere. If it is behind, it pulls the log of a voter
// [H-13] and probes again. Then it asks for votes. Every way out of it goes through Stop. A leader
// that met a higher term uses the same probes and votes [H-12]. The class is not thread-safe.

#ifndef RASPUTIN_CONSENSUS_CORE_CAMPAIGN_H_
#define RASPUTIN_CONSENSUS_CORE_CAMPAIGN_H_

#include <algorithm>
#include <cstdint>
#include <vector>

#include "absl/container/btree_map.h"
#include "consensus/core/core_state.h"

namespace rasputin::consensus {

class Campaign {
 public:
  // `state` must outlive the object.
  explicit Campaign(CoreState* state);

  // These set the timer. The first waits for the usual random delay, and longer if behind [H-13].
  void Arm();
  void ArmWithin(Duration max);
  void Disarm() { election_at_ = Instant::max(); }
  // [H-20] Sets the timer for the first campaign after a binding has expired.
  void BeginSuccession();
  void GiveWayTo(ReplicaId prober);
  // See Core::IsDueToCampaign and the methods behind it.
  bool IsDue(const ClockReading& now) const;
  void Delay(const ClockReading& now);
  void Postpone(const ClockReading& now);
  bool Resume(const ClockReading& now);
  bool IsPostponed() const { return postponed_at_ == election_at_; }
  bool HasContactQuorum() const;
  // Begins, repeats and ends the attempts of a replica that does not lead.
  void Tick();
  Instant election_at() const { return election_at_; }
  // Returns when Tick next has work, or Instant::max().
  Instant NextDeadline() const {
    return std::min(IsPostponed() ? Instant::max() : election_at_, attempt_deadline());
  }
  // Returns when the present attempt ends or repeats its requests, or Instant::max().
  Instant attempt_deadline() const { return std::min(attempt_ends_, attempt_resend_); }
  Instant attempt_ends() const { return attempt_ends_; }
  uint64_t attempt() const { return attempt_; }

  // These note what others have shown.
  void SeeLog(const LogPosition& last);
  void SeeTerm(Term term) { highest_seen_term_ = std::max(highest_seen_term_, term); }
  void SeeLeader();
  void ForgetFailures() { failed_attempts_ = 0; }

  bool IsAllowed() const;
  // A term that its leader has released for this replica takes the place of the probe [H-11].
  void StartVote(Term released_term);
  // Makes a replica that does not lead a follower, without judging the attempt.
  void Stop();
  void Fail();
  // Stops, and enters a higher term. The timer is set anew if `rearms` and there was a campaign.
  void AdoptTerm(Term term, bool rearms);
  // Appends entries of another replica, and stops or arms if they remove or add this one.
  void ContinueLog(std::vector<Entry> entries);

  // Returns true if this replica leads, and must now judge the answers to its probe.
  [[nodiscard]] bool OnProbeReply(const Message& m, const ProbeReply& reply);
  void OnPullReply(const Message& m, const PullReply& reply);
  void ProlongPull() { attempt_ends_ = state_->now.boot + AttemptWait(); }
  // Returns whether the reply is a vote for the present attempt. It is not counted yet.
  [[nodiscard]] bool OnVoteReply(const Message& m, const VoteReply& reply);
  void AddVote(ReplicaId voter) { votes_[voter] = true; }
  // [H-1] The own vote counts once the Ready that carries it is durable.
  void OnHandedOut(uint64_t persist_sequence);
  bool IsOwnVoteDurable(uint64_t persisted_sequence) const;
  bool HasVoteOf(ReplicaId voter) const { return votes_.count(voter) != 0; }
  bool HasWon() const;
  bool HasEnded() const { return state_->now.boot >= attempt_ends_; }

  // A leader makes its attempt of these steps [H-12].
  void ProbeAsLeader();
  void EndProbeAsLeader();
  bool HasProbeQuorum() const;
  // Returns the replica with the most up-to-date log among those that said ok, or this one.
  ReplicaId BestDonor() const;
  void StandForNextTerm(Term released_term);
  bool AwaitsResend() const { return attempt_resend_ != Instant::max(); }
  // Returns whether the requests are due to be repeated, which happens once.
  bool TakeResend();
  void RepeatVoteRequests();

 private:
  struct ProbeAnswer {
    ProbeStatus status = ProbeStatus::kNotNow;
    LogPosition last;
    Nonce nonce;
  };

  Duration AttemptWait() const;
  void StartProbe();
  void SendProbes();
  void RepeatProbes();
  void OnProbeMetBinding(ReplicaId from, ReplicaId bound_to);
  void StartPull(ReplicaId donor);
  void RequestPull();
  void InstallPulled(Term donor_term);
  void SendVoteRequest(const Member& to);

  CoreState* const state_;

  Instant election_at_ = Instant::max();  // It is max while bound, leading, or not a voter.
  int failed_attempts_ = 0;               // This many have failed since the last leader or vote.
  bool patient_ = false;  // The timer waits longer, because no quorum of stores is in contact.
  // [H-29] The value of `election_at_` that the owner has put off. So whatever sets the timer ends
  // the postponement, and nothing else can leave a voter without both a timer and a place in line.
  Instant postponed_at_ = Instant::min();
  // [H-20] The leader whose binding has expired. It is set until a campaign fails or a leader is
  // heard of. Probes that meet a binding to it are repeated until `repeats_until_`.
  ReplicaId lost_leader_;
  Instant repeats_until_;
  Term highest_seen_term_;
  LogPosition highest_seen_last_;

  uint64_t attempt_;  // It names the present attempt. Answers to others are stale.
  Instant attempt_ends_ = Instant::max();
  Instant attempt_resend_ = Instant::max();
  absl::btree_map<ReplicaId, ProbeAnswer> probe_answers_;
  absl::btree_map<ReplicaId, bool> votes_;
  bool own_vote_pending_ = false;   // It is not handed out yet.
  uint64_t own_vote_sequence_ = 0;  // It becomes durable with this Ready.
  Term campaign_released_;          // In a handover, the leader has released this term for us.

  ReplicaId pull_donor_;
  LogPosition pull_after_;
  std::vector<Entry> pulled_;  // The donor's entries up to `pull_after_`, not installed yet.
};

}  // namespace rasputin::consensus

#endif  // RASPUTIN_CONSENSUS_CORE_CAMPAIGN_H_
