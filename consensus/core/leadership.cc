// See leadership.h.

#include "consensus/core/leadership.h"

#include <glog/logging.h>

#include <algorithm>
#include <optional>
#include <set>
#include <vector>

#include "consensus/core/configuration_codec.h"

namespace rasputin::consensus {
namespace {

void Sort(std::vector<Member>* members) {
  std::sort(members->begin(), members->end(),
            [](const Member& a, const Member& b) { return a.replica < b.replica; });
}

// Whether the lists are what a configuration may be, next to `current`.
bool IsLegal(const Configuration& target, const Configuration& current) {
  if (target.voters.empty() || target.IsJoint() ||
      target.voters.size() > kConfigurationMembersMax ||
      target.learners.size() > kConfigurationMembersMax) {
    return false;
  }
  std::set<ReplicaId> replicas;
  std::set<StoreId> stores;
  for (const auto* members : {&target.voters, &target.learners}) {
    for (const Member& member : *members) {
      if (!member.replica.IsSet() || !member.store.IsSet()) return false;
      if (!replicas.insert(member.replica).second || !stores.insert(member.store).second) {
        return false;
      }
    }
  }
  for (const Member& learner : target.learners) {
    if (current.IsVoter(learner.replica)) return false;
  }
  // One store, one replica; one replica, one store: also while both configurations are in force.
  for (const Member& member : current.AllMembers()) {
    const Member* same = target.Find(member.replica);
    if (same != nullptr ? same->store != member.store : stores.count(member.store) != 0) {
      return false;
    }
  }
  return true;
}

}  // namespace

void Leadership::OnVoteReply(const Message& m, const VoteReply& reply) {
  if (!campaign_->OnVoteReply(m, reply)) return;
  // After a pause: others have gone on, and a term that is over would only be in their way.
  if (campaign_->HasEnded())
    return state_->role == Role::kLeader ? TickReelection() : campaign_->Fail();
  campaign_->AddVote(m.from);
  CountVotes();
}

void Leadership::CountVotes() {
  if (!AwaitsCountedVotes() && campaign_->HasWon()) BecomeLeader();
}

void Leadership::BecomeLeader() {
  CHECK(!state_->IsBound() && state_->hs.vote == state_->options.self)
      << "[H-2] leads without its own vote";
  // [H-12]: bindings are kept only if nobody else has won, or can still win, a term in between.
  const bool again = state_->role == Role::kLeader;
  const bool keeps = again && lease_->had_lease() && VotersUpholdLease();
  state_->role = Role::kFollower;
  campaign_->Stop();
  state_->role = Role::kLeader;
  state_->reelection = Reelection::kNone;
  led_term_ = state_->hs.term;
  state_->leader = state_->options.self;
  state_->was_bound = false;
  campaign_->ForgetFailures();
  campaign_->Disarm();
  // Whoever is bound to an earlier term of ours is bound again by this one.
  releases_->Clear();
  if (!again) former_members_.clear();
  replicator_->Begin(keeps);
  if (!keeps) read_floor_ = replicator_->term_start();
  lease_->Begin(keeps);
  if (!again) {
    uncommitted_.clear();
    uncommitted_bytes_ = 0;
  }
  transfer_target_ = ReplicaId();
  transfer_ends_ = Instant::max();
  state_->Emit(EventType::kBecameLeader, ReplicaId(), Index(), keeps ? 1 : 0);
  AppendOwn(EntryType::kNoop, absl::Cord());  // [H-9]: at once.
  progress_at_ = state_->now.boot;
  LeaveJoint();
}

void Leadership::ForgetLeadership() {
  state_->role = Role::kFollower;
  state_->reelection = Reelection::kNone;
  campaign_->Stop();
  state_->leader = ReplicaId();
  uncommitted_.clear();
  uncommitted_bytes_ = 0;
  transfer_target_ = ReplicaId();
  transfer_ends_ = Instant::max();
  lease_->Forget();
  replicator_->End();
}

void Leadership::StopLeading(AbdicationReason reason, ReplicaId target) {
  CHECK(state_->role == Role::kLeader);
  ForgetLeadership();
  state_->Emit(EventType::kAbdicated, target, Index(), static_cast<uint64_t>(reason));
  releases_->Begin(led_term_, target, former_members_);
  campaign_->Arm();
}

void Leadership::CheckLease() {
  if (const std::optional<AbdicationReason> end = lease_->Check()) StopLeading(*end, ReplicaId());
}

bool Leadership::MayServeRead(const ClockReading& now) const {
  if (state_->role != Role::kLeader || state_->damaged) return false;
  // Entries committed by earlier terms are known to be applied only behind the first of this one.
  // (of the one before it, if [H-12] kept that one's lease).
  if (state_->applied < read_floor_) return false;
  return lease_->IsValid(now);
}

bool Leadership::IsEstablished(const ClockReading& now) const {
  return !state_->damaged && state_->applied >= read_floor_ && lease_->IsHeld(now);
}

void Leadership::OnReleaseQuery(const Message& m, const ReleaseQuery& query) {
  // Only if no term >= the one asked for is led here; a term above ours was never ours to release.
  if (query.bound_term > state_->hs.term) return;
  const bool leads = state_->role == Role::kLeader;
  if (Progress* progress = replicator_->Find(m.from);
      leads && query.bound_term == state_->hs.term && progress != nullptr) {
    // Perhaps restarted, and then it knows of no commit any more.
    progress->must_send = true;
    replicator_->FlushSoon();
  }
  if (leads) return;
  state_->ReplyNow(m, Release{query.bound_term, ReplicaId()});
}

void Leadership::Tick() {
  // [H-7]: only a tenth of the wait for the own disk counts.
  progress_at_ = std::min(progress_at_ + replicator_->TakeDiskWait() / 10 * 9, state_->now.boot);
  if (state_->commit < state_->log.Last().index &&
      state_->now.boot >= progress_at_ + state_->options.lease_duration) {
    return StopLeading(AbdicationReason::kNoProgress, ReplicaId());
  }
  if (state_->now.boot >= transfer_ends_) AbortTransfer();
  TickReelection();
  if (state_->role != Role::kLeader || state_->reelection == Reelection::kVoting) return;
  replicator_->Tick();
  ticked_revision_ = state_->leases->Revision();
}

Instant Leadership::NextDeadline() const {
  Instant deadline =
      std::min({lease_->NextDeadline(), transfer_ends_, campaign_->attempt_deadline()});
  if (state_->commit < state_->log.Last().index) {
    deadline = std::min(deadline, progress_at_ + state_->options.lease_duration);
  }
  if (state_->reelection == Reelection::kVoting) return deadline;
  return std::min(deadline, replicator_->NextDeadline());
}

void Leadership::AppendOwn(EntryType type, absl::Cord payload) {
  CHECK(state_->role == Role::kLeader && led_term_ == state_->hs.term)
      << "[H-12] appends in a term not led";
  if (state_->commit == state_->log.Last().index) progress_at_ = state_->now.boot;
  Entry entry;
  entry.term = state_->hs.term;
  entry.index = state_->log.Last().index.Next();
  entry.type = type;
  entry.payload = std::move(payload);
  uncommitted_.push_back({entry.index, entry.payload.size()});
  uncommitted_bytes_ += entry.payload.size();
  std::vector<Entry> entries;
  entries.push_back(std::move(entry));
  if (state_->Append(std::move(entries))) {
    lease_->Invalidate();
    replicator_->AdoptMembers(&former_members_);
    if (transfer_target_.IsSet() && !state_->configuration.IsVoter(transfer_target_))
      AbortTransfer();
  }
  replicator_->FlushSoon();
}

ProposeResult Leadership::Propose(const ClockReading& now, absl::Cord command, Announce announce) {
  state_->Advance(now);
  ProposeResult result;
  if (state_->damaged || !lease_->IsServingLeader(state_->now)) return result;
  // A target that is so far behind could hold the writes up until the handover is given up.
  if (transfer_target_.IsSet() && !replicator_->IsServedFromDisk(transfer_target_)) return result;
  if (state_->reelection == Reelection::kVoting || !state_->AmVoter()) return result;
  if (uncommitted_bytes_ > 0 &&
      uncommitted_bytes_ + command.size() > state_->options.max_uncommitted_bytes) {
    result.status = ProposeStatus::kOverloaded;
    return result;
  }
  AppendOwn(EntryType::kCommand, std::move(command));
  result.status = ProposeStatus::kAccepted;
  result.term = state_->hs.term;
  result.index = state_->log.Last().index;
  if (announce == Announce::kLazily) replicator_->AnnounceLazily();
  return result;
}

void Leadership::OnAppendReply(const Message& m, const AppendReply& reply) {
  if (state_->role != Role::kLeader) return;
  Progress* progress = replicator_->Find(m.from);
  if (progress == nullptr) return;
  if (m.term > state_->hs.term) return MeetHigherTerm(m);
  if (m.term < state_->hs.term || reply.match > state_->log.Last().index) return;
  if (state_->reelection == Reelection::kVoting) return;
  if (reply.bound_epoch > progress->bound_epoch) lease_->Invalidate();
  if (replicator_->OnAppendReply(progress, reply)) progress_at_ = state_->now.boot;
  if (reply.accepted && state_->commit < state_->log.Last().index) AdvanceCommit();
  // A handover or the own removal may have ended the leadership, and `progress` with it.
  if (state_->role == Role::kLeader && !lease_->had_lease()) CheckLease();
  if (state_->role != Role::kLeader) return;
  replicator_->CompleteReads();
  CheckTransfer();
  if (state_->role != Role::kLeader) return;
  replicator_->ArmRetry(*state_->configuration.Find(m.from), progress);
  replicator_->FlushSoon();
}

void Leadership::AdvanceCommit() {
  const Index quorum = replicator_->QuorumMatch();
  if (quorum <= state_->commit) return;
  // [H-9]: an entry of an earlier term is committed only by one of this term above it.
  if (state_->log.TermAt(quorum) != state_->hs.term) return;
  state_->CommitTo(quorum);
  OnCommitted();
}

void Leadership::OnCommitted() {
  progress_at_ = state_->now.boot;
  while (!uncommitted_.empty() && uncommitted_.front().first <= state_->commit) {
    uncommitted_bytes_ -= uncommitted_.front().second;
    uncommitted_.pop_front();
  }
  replicator_->FlushSoon();
  LeaveIfRemoved();
}

void Leadership::OnEntriesAdvanced(const ClockReading& now, StoreId peer) {
  state_->Advance(now);
  if (state_->role == Role::kPulling) campaign_->ProlongPull();
  if (state_->role != Role::kLeader) return;
  for (const Member& member : state_->others) {
    if (member.store == peer && !replicator_->Find(member.replica)->KeepsLosingEntries()) {
      progress_at_ = state_->now.boot;
    }
  }
}

void Leadership::OnApplied() {
  replicator_->FlushSoon();  // It may be announced now [H-15].
  LeaveJoint();
  CheckTransfer();
}

bool Leadership::TransferLeadership(const ClockReading& now, ReplicaId target) {
  state_->Advance(now);
  if (state_->damaged || state_->role != Role::kLeader || target == state_->options.self ||
      !state_->configuration.IsVoter(target) || state_->reelection == Reelection::kVoting) {
    return false;
  }
  if (transfer_target_.IsSet()) return transfer_target_ == target;
  transfer_target_ = target;
  transfer_ends_ = state_->now.boot + state_->options.lease_duration;
  state_->Emit(EventType::kTransferStarted, target);
  CheckTransfer();
  return true;
}

void Leadership::CheckTransfer() {
  if (!transfer_target_.IsSet()) return;
  // Nothing left to wait for: whoever proposed can be answered, and the target has it all.
  const Index last = state_->log.Last().index;
  if (state_->applied != last || replicator_->Find(transfer_target_)->match != last) return;
  StopLeading(AbdicationReason::kTransfer, transfer_target_);
}

void Leadership::AbortTransfer() {
  state_->Emit(EventType::kTransferAborted, transfer_target_);
  transfer_target_ = ReplicaId();
  transfer_ends_ = Instant::max();
}

ProposeResult Leadership::ProposeConfiguration(const ClockReading& now,
                                               const Configuration& target) {
  state_->Advance(now);
  ProposeResult result;
  if (state_->damaged) return result;
  Configuration sorted = target;
  for (auto* members : {&sorted.voters, &sorted.outgoing, &sorted.learners}) Sort(members);
  Configuration next;
  result.status = JudgeChange(sorted, &next);
  if (result.status != ProposeStatus::kAccepted) return result;
  AppendOwn(EntryType::kConfig, EncodeConfiguration(next));
  result.term = state_->hs.term;
  result.index = state_->log.Last().index;
  return result;
}

ProposeStatus Leadership::JudgeChange(const Configuration& target, Configuration* next) const {
  if (!lease_->IsServingLeader(state_->now) || transfer_target_.IsSet() ||
      state_->reelection == Reelection::kVoting) {
    return ProposeStatus::kNotLeader;
  }
  if (!IsLegal(target, state_->configuration)) return ProposeStatus::kInvalid;
  if (state_->configuration.IsJoint() || state_->configurations.size() > 1) {
    return ProposeStatus::kChangeUnderWay;
  }
  if (!state_->AmVoter()) return ProposeStatus::kNotLeader;
  if (state_->applied < replicator_->term_start()) return ProposeStatus::kNotReady;
  *next = target;
  if (!(target.voters == state_->configuration.voters)) {
    next->outgoing = state_->configuration.voters;
    if (!NewVotersAreReady(*next)) return ProposeStatus::kNotReady;
    // Nor under which nothing could be committed before a member that lags has what it lacks: once
    // appended, it would stop all writes for as long as a snapshot takes.
    if (!HasQuorum(*next, [this](ReplicaId id) { return replicator_->IsCaughtUp(id); })) {
      return ProposeStatus::kNotReady;
    }
  }
  // [H-14]: only if the lease would hold under it.
  if (lease_->EndOver(*next, /*held=*/true).EndedForHolder(state_->now))
    return ProposeStatus::kNotReady;
  return ProposeStatus::kAccepted;
}

bool Leadership::NewVotersAreReady(const Configuration& next) const {
  for (const Member& voter : next.voters) {
    if (state_->configuration.IsVoter(voter.replica)) continue;
    const Progress* progress = replicator_->Find(voter.replica);
    if (progress == nullptr) return false;
    const Support support = state_->leases->HeldSupportFrom(voter.store);
    const bool bound = progress->bound_epoch.IsSet() && progress->bound_epoch == support.epoch &&
                       !support.until.EndedForHolder(state_->now);
    if (!bound || !replicator_->IsCaughtUp(voter.replica)) return false;
  }
  return true;
}

// The joint configuration is applied: whoever leads goes on to the one that was wanted.
void Leadership::LeaveJoint() {
  if (state_->role != Role::kLeader || state_->reelection == Reelection::kVoting) return;
  const bool applied = state_->configurations.size() == 1;
  if (!state_->configuration.IsJoint() || !applied) return;
  Configuration final = state_->configuration;
  final.outgoing.clear();
  AppendOwn(EntryType::kConfig, EncodeConfiguration(final));
}

// [H-14]: a leader outside the new configuration leads until that is committed.
void Leadership::LeaveIfRemoved() {
  if (state_->role != Role::kLeader || state_->AmVoter() || state_->configuration.IsJoint()) return;
  if (state_->commit < state_->configurations.back().index) return;
  ReplicaId successor;
  Index most;
  for (const Member& voter : state_->configuration.voters) {
    const Progress& progress = *replicator_->Find(voter.replica);
    if (state_->leases->HeldSupportFrom(voter.store).until.EndedForHolder(state_->now)) continue;
    if (progress.match > most) {
      most = progress.match;
      successor = voter.replica;
    }
  }
  StopLeading(AbdicationReason::kRemoved, successor);
}

// The leader appends as ever until a quorum has said ok to its probe. Then it votes for itself in
// the new term, appends nothing, and serves reads from the old lease.
void Leadership::MeetHigherTerm(const Message& m) {
  campaign_->SeeTerm(m.term);
  // The answer that told of it comes again on the timer of the append.
  if (state_->reelection != Reelection::kNone || transfer_target_.IsSet()) return;
  if (!state_->AmVoter() || !state_->leases->MayVote(state_->now)) return;
  state_->reelection = Reelection::kProbing;
  campaign_->ProbeAsLeader();
}

void Leadership::OnReelectionProbeReply() {
  CHECK(state_->role == Role::kLeader && state_->reelection == Reelection::kProbing &&
        led_term_ == state_->hs.term);
  // The leader may have changed its mind since, or its members.
  if (transfer_target_.IsSet() || !state_->AmVoter() || !state_->leases->MayVote(state_->now))
    return;
  if (!campaign_->HasProbeQuorum()) return;
  // Somebody else led in between; only a new leader without a lease can find that.
  if (campaign_->BestDonor() != state_->options.self) {
    return StopLeading(AbdicationReason::kHigherTermFailed, ReplicaId());
  }
  state_->reelection = Reelection::kVoting;
  campaign_->StandForNextTerm(Term());
}

// Whether the lease would hold by those alone who voted in the current term [H-12]. A valid lease
// is not enough. Counter-example: S is counted but has not voted. Its promise ends, and its vote
// elects C in a term in between. C's release then frees followers whose old bindings are counted.
bool Leadership::VotersUpholdLease() const {
  return HasQuorum(state_->configuration, [this](ReplicaId id) {
    if (!campaign_->HasVoteOf(id)) return false;
    Configuration alone;
    alone.voters.push_back({id, state_->StoreOf(id)});
    return !lease_->EndOver(alone, /*held=*/false).EndedForHolder(state_->now);
  });
}

// The first quorum of votes often includes the stranded replica, which the lease does not count.
// Taking office then would interrupt the reads, so the other votes get until the resend to arrive.
bool Leadership::AwaitsCountedVotes() const {
  return state_->reelection == Reelection::kVoting && campaign_->AwaitsResend() &&
         lease_->had_lease() && lease_->IsValid(state_->now) && !VotersUpholdLease();
}

void Leadership::TickReelection() {
  if (state_->reelection == Reelection::kNone) return;
  if (campaign_->HasEnded()) {
    if (state_->reelection == Reelection::kVoting) {
      return StopLeading(AbdicationReason::kHigherTermFailed, ReplicaId());
    }
    state_->reelection = Reelection::kNone;  // A probe changed nothing.
    return campaign_->EndProbeAsLeader();
  }
  if (!campaign_->TakeResend()) return;
  CountVotes();
  if (state_->reelection != Reelection::kNone) campaign_->RepeatVoteRequests();
}

}  // namespace rasputin::consensus
