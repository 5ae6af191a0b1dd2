// See campaign.h.

#include "consensus/core/campaign.h"

#include <glog/logging.h>

#include <utility>

#include "api/base/random/splitmix64.h"

namespace rasputin::consensus {
namespace {

// These are parts of D. A slot is long enough for a campaign with its two syncs.
constexpr int kSlotsPerLease = 20;
constexpr int kRepeatsPerLease = 100;
// Leases are renewed at least every D/5, so two promises to a dead store end at most this far
// apart.
constexpr int kRepeatWindowsPerLease = 4;

// [H-20] Orders the voters by a hash of the range, so that all replicas agree.
bool GoesBefore(RangeId range, ReplicaId a, ReplicaId b) {
  const uint64_t mixed = api::MixBits(range.value());
  return api::MixBits(mixed + a.value()) < api::MixBits(mixed + b.value());
}

}  // namespace

// Answers to the attempts of an earlier core must not be accepted, so they begin at a random place.
Campaign::Campaign(CoreState* state) : state_(state) {
  const auto boot = static_cast<uint64_t>(state->now.boot.time_since_epoch().count());
  attempt_ = (state->Random() ^ api::MixBits(boot)) >> 1;
}

bool Campaign::IsAllowed() const {
  return state_->role != Role::kLeader && state_->AmVoter() && !state_->IsBound() &&
         state_->leases->MayVote(state_->now);
}

// A hint only: with fewer stores in two-way contact than a quorum needs, probing is in vain.
bool Campaign::HasContactQuorum() const {
  return HasQuorum(state_->configuration, [this](ReplicaId id) {
    return id == state_->options.self ||
           !state_->leases->HeldSupportFrom(state_->StoreOf(id)).until.EndedForHolder(state_->now);
  });
}

void Campaign::Arm() {
  Duration delay =
      state_->RandomBetween(state_->options.election_delay_min, state_->options.election_delay_max);
  // [H-13]: the freshest goes first, but the others go too: it may be out of everybody's reach.
  if (state_->log.Last() < highest_seen_last_) {
    const uint64_t seen = highest_seen_last_.index.value();
    const uint64_t own = state_->log.Last().index.value();
    const uint64_t lag = std::clamp<uint64_t>(seen > own ? seen - own : 1, 64, 1024);
    delay += state_->options.election_delay_max * static_cast<int64_t>(lag) / 1024;
  }
  patient_ = failed_attempts_ >= 3 && !HasContactQuorum();
  if (patient_) delay *= 4;
  election_at_ = state_->AmVoter() ? state_->now.boot + delay : Instant::max();
}

void Campaign::ArmWithin(Duration max) {
  election_at_ = state_->AmVoter() ? state_->now.boot + state_->RandomBetween(Duration::zero(), max)
                                   : Instant::max();
}

// The rules of succession only set timers and repeat probes, so safety does not depend on them. If
// they do not lead to a leader, the random delays take over.
void Campaign::BeginSuccession() {
  CHECK(!state_->IsBound()) << "[H-4] a bound replica has an election timer";
  lost_leader_ = state_->hs.bound_leader;
  repeats_until_ = state_->now.boot + state_->options.lease_duration / kRepeatWindowsPerLease;
  patient_ = false;
  const auto earlier =
      std::count_if(state_->others.begin(), state_->others.end(), [this](const Member& member) {
        return member.replica != lost_leader_ && state_->configuration.IsVoter(member.replica) &&
               GoesBefore(state_->options.range, member.replica, state_->options.self);
      });
  const Duration wait = state_->options.lease_duration / kSlotsPerLease * earlier;
  election_at_ = state_->AmVoter() ? state_->now.boot + wait : Instant::max();
}

// Without this, two voters whose probes cross would both hear "ok", and would split the vote.
void Campaign::GiveWayTo(ReplicaId prober) {
  if (!lost_leader_.IsSet() || !state_->AmVoter() || state_->IsBound()) return;
  if (state_->role != Role::kFollower && state_->role != Role::kProbing) return;
  if (!GoesBefore(state_->options.range, prober, state_->options.self)) return;
  Stop();
  election_at_ = state_->now.boot + state_->options.lease_duration / kSlotsPerLease;
}

bool Campaign::IsDue(const ClockReading& now) const {
  return now.boot >= election_at_ && !IsPostponed() && !state_->damaged &&
         state_->role == Role::kFollower && state_->AmVoter() && !state_->IsBound();
}

void Campaign::Delay(const ClockReading& now) {
  state_->Advance(now);
  CHECK(IsDue(now)) << "there is a campaign, or no need of one";
  Arm();
}

void Campaign::Postpone(const ClockReading& now) {
  state_->Advance(now);
  CHECK(IsDue(now)) << "there is a campaign, or no need of one";
  postponed_at_ = election_at_;
}

bool Campaign::Resume(const ClockReading& now) {
  state_->Advance(now);
  if (!IsPostponed()) return false;
  CHECK(state_->role == Role::kFollower && !state_->IsBound())
      << "a postponement has outlived its reason";
  postponed_at_ = Instant::min();
  return true;
}

void Campaign::Tick() {
  if (!state_->AmVoter() || state_->IsBound()) return;
  if (state_->role == Role::kFollower) {
    if (patient_ && HasContactQuorum()) {
      patient_ = false;
      election_at_ =
          std::min(election_at_,
                   state_->now.boot + state_->RandomBetween(state_->options.election_delay_min,
                                                            state_->options.election_delay_max));
    }
    if (state_->now.boot < election_at_ || IsPostponed()) return;
    if (IsAllowed()) {
      StartProbe();
    } else {
      election_at_ = state_->now.boot + state_->options.retry_interval;
    }
    return;
  }
  if (HasEnded()) return Fail();
  if (!TakeResend()) return;
  if (state_->role == Role::kProbing) RepeatProbes();
  if (state_->role == Role::kCandidate) RepeatVoteRequests();
}

bool Campaign::TakeResend() {
  if (state_->now.boot < attempt_resend_) return false;
  attempt_resend_ = Instant::max();
  return true;
}

void Campaign::SeeLog(const LogPosition& last) {
  if (highest_seen_last_ < last) highest_seen_last_ = last;
}

void Campaign::SeeLeader() {
  failed_attempts_ = 0;
  lost_leader_ = ReplicaId();
}

void Campaign::Stop() {
  if (state_->role == Role::kLeader) return;
  state_->role = Role::kFollower;
  ++attempt_;
  attempt_ends_ = attempt_resend_ = Instant::max();
  probe_answers_.clear();
  votes_.clear();
  own_vote_pending_ = false;
  campaign_released_ = Term();
  pulled_.clear();
}

void Campaign::Fail() {
  // No binding will end this hint, so it must go when nobody confirms it.
  const bool is_confirmed =
      std::any_of(probe_answers_.begin(), probe_answers_.end(),
                  [](const auto& answer) { return answer.second.status == ProbeStatus::kBound; });
  if (!is_confirmed && !state_->IsBound()) state_->leader = ReplicaId();
  Stop();
  ++failed_attempts_;
  lost_leader_ = ReplicaId();
  Arm();
}

void Campaign::AdoptTerm(Term term, bool rearms) {
  CHECK(term > state_->hs.term && state_->role != Role::kLeader) << "[H-2] terms only grow";
  const bool campaigned = state_->role != Role::kFollower;
  if (campaigned) state_->Emit(EventType::kSteppedDown);
  Stop();
  state_->hs.term = term;
  state_->hs.vote = ReplicaId();
  state_->hard_state_changed = true;
  if (!state_->IsBound()) state_->leader = ReplicaId();
  if (rearms && campaigned) Arm();
}

void Campaign::ContinueLog(std::vector<Entry> entries) {
  CHECK(state_->role != Role::kLeader) << "[H-9] a leader takes the entries of another";
  if (!state_->Append(std::move(entries))) return;
  if (!state_->AmVoter()) {
    Stop();
    election_at_ = Instant::max();
  } else if (state_->role == Role::kFollower && election_at_ == Instant::max() &&
             !state_->IsBound()) {
    Arm();
  }
}

// Longer after failures: where a round trip takes longer than `retry_interval`, no answer to an
// attempt would ever come in time. At most 0.4 D, as far as leases themselves work [S-2].
Duration Campaign::AttemptWait() const {
  return state_->options.retry_interval * (1 << std::min(failed_attempts_, 2));
}

void Campaign::StartProbe() {
  Stop();
  state_->role = Role::kProbing;
  highest_seen_term_ = state_->hs.term;
  election_at_ = Instant::max();
  attempt_ends_ = state_->now.boot + AttemptWait();
  SendProbes();
  if (HasQuorum(state_->configuration,
                [this](ReplicaId id) { return id == state_->options.self; })) {
    StartVote(Term());
  }
}

void Campaign::ProbeAsLeader() {
  CHECK(state_->reelection == Reelection::kProbing) << "[H-12]";
  ++attempt_;
  probe_answers_.clear();
  attempt_ends_ = state_->now.boot + AttemptWait();
  SendProbes();
}

void Campaign::EndProbeAsLeader() {
  attempt_ends_ = Instant::max();
  ++attempt_;
}

void Campaign::SendProbes() {
  state_->Emit(EventType::kCampaignProbing, ReplicaId(), Index(), state_->log.Last().index.value());
  for (const Member& member : state_->others) {
    if (state_->configuration.IsVoter(member.replica)) {
      state_->SendNow(member, ProbeRequest{attempt_, state_->log.Last()});
    }
  }
  probe_answers_[state_->options.self] = {ProbeStatus::kOk, state_->log.Last(), Nonce()};
}

void Campaign::RepeatProbes() {
  CHECK(state_->role == Role::kProbing);
  for (const Member& member : state_->others) {
    const auto answer = probe_answers_.find(member.replica);
    if (answer == probe_answers_.end() || answer->second.status != ProbeStatus::kBound) continue;
    state_->SendNow(member, ProbeRequest{attempt_, state_->log.Last()});
  }
}

bool Campaign::OnProbeReply(const Message& m, const ProbeReply& reply) {
  const bool probing = state_->role == Role::kProbing || state_->reelection == Reelection::kProbing;
  if ((!probing && !state_->StandsForVotes()) || reply.attempt != attempt_) return false;
  if (state_->configuration.Find(m.from) == nullptr) return false;
  SeeTerm(reply.term);
  SeeLog(reply.last);
  probe_answers_[m.from] = {reply.status, reply.last, reply.nonce};
  if (reply.status == ProbeStatus::kBound && reply.bound_to != state_->options.self &&
      state_->role != Role::kLeader) {
    OnProbeMetBinding(m.from, reply.bound_to);
  }
  if (!probing) {  // The quorum was complete already; one more voter is welcome.
    if (reply.status == ProbeStatus::kOk) SendVoteRequest({m.from, m.from_store});
    return false;
  }
  if (state_->role == Role::kLeader) return true;
  if (!HasProbeQuorum()) return false;
  // [H-13]: behind any of those who said ok, pull from the most up-to-date of them first.
  if (const ReplicaId donor = BestDonor(); donor != state_->options.self) {
    StartPull(donor);
  } else {
    StartVote(Term());
  }
  return false;
}

bool Campaign::HasProbeQuorum() const {
  return HasQuorum(state_->configuration, [this](ReplicaId id) {
    const auto answer = probe_answers_.find(id);
    return answer != probe_answers_.end() && answer->second.status == ProbeStatus::kOk;
  });
}

ReplicaId Campaign::BestDonor() const {
  ReplicaId donor = state_->options.self;
  LogPosition best = state_->log.Last();
  for (const auto& [id, answer] : probe_answers_) {
    if (answer.status == ProbeStatus::kOk && best < answer.last) {
      donor = id;
      best = answer.last;
    }
  }
  return donor;
}

// While the other binding may be about to expire too, the lost leader is not named as a hint.
// Otherwise the writes that wait for a leader would go to it, and their outcome would be unknown.
void Campaign::OnProbeMetBinding(ReplicaId from, ReplicaId bound_to) {
  // The lost leader answers itself, or another one was elected.
  if (from == lost_leader_ || bound_to != lost_leader_) lost_leader_ = ReplicaId();
  if (state_->role != Role::kProbing) return;  // A quorum has said that it is not bound.
  if (!lost_leader_.IsSet() || state_->now.boot >= repeats_until_) {
    state_->leader = bound_to;
    return;
  }
  const Instant repeat_at = state_->now.boot + state_->options.lease_duration / kRepeatsPerLease;
  attempt_resend_ = std::min(attempt_resend_, repeat_at);
  attempt_ends_ = state_->now.boot + AttemptWait();
}

void Campaign::StartPull(ReplicaId donor) {
  state_->role = Role::kPulling;
  pull_donor_ = donor;
  pull_after_ = state_->log.Last();
  pulled_.clear();
  state_->Emit(EventType::kCampaignPulling, donor);
  RequestPull();
}

void Campaign::RequestPull() {
  attempt_ends_ = state_->now.boot + AttemptWait();
  state_->SendNow({pull_donor_, state_->StoreOf(pull_donor_)}, PullRequest{attempt_, pull_after_});
}

// What is pulled is installed only while the attempt is current and the replica unbound, and only
// if the resulting log ranks at least as high as the own one. "Why a pull loses nothing" in
// consensus/README.md has the argument.
void Campaign::OnPullReply(const Message& m, const PullReply& reply) {
  // A late answer would overwrite what was acknowledged meanwhile to a new leader.
  if (state_->role != Role::kPulling || reply.attempt != attempt_ || m.from != pull_donor_) return;
  CHECK(!state_->IsBound()) << "[H-4] a bound replica pulls";
  if (!reply.matched) {
    const LogPosition next = state_->log.LastNotAfter(reply.previous, state_->commit);
    // Not further back than before: the donor's log was cut there, or has changed.
    if (!pulled_.empty() || !(next.index < pull_after_.index)) return Fail();
    pull_after_ = next;
    return RequestPull();
  }
  if (!(reply.previous == pull_after_)) return;
  if (reply.entries.empty()) return Fail();
  if (!WellFormed(pull_after_, reply.entries, m.term)) return Fail();
  pulled_.insert(pulled_.end(), reply.entries.begin(), reply.entries.end());
  pull_after_ = {pulled_.back().term, pulled_.back().index};
  // Half of a diverging log may rank below the own one: it waits for the rest.
  if (!(pull_after_ < state_->log.Last())) InstallPulled(m.term);
  if (state_->role != Role::kPulling)
    return;  // It held the configuration that removed this replica.
  if (pull_after_ < reply.donor_last) return RequestPull();
  StartProbe();  // New nonces, and who is ahead may have changed.
}

void Campaign::InstallPulled(Term donor_term) {
  // The donor's term first: a log that ends in term t must not be kept under a lower one, for
  // then a leader of that lower term could still overwrite it.
  const Term term = std::max(donor_term, pulled_.back().term);
  if (term > state_->hs.term) {
    state_->hs.term = term;
    state_->hs.vote = ReplicaId();
    state_->hard_state_changed = true;
  }
  auto first = pulled_.begin();
  while (first != pulled_.end() && first->index <= state_->log.Last().index &&
         state_->log.TermAt(first->index) == first->term) {
    ++first;
  }
  if (first == pulled_.end()) {
    pulled_.clear();
    return;
  }
  CHECK(first->index > state_->commit) << "[H-13] a pulled log lacks a committed entry";
  if (first->index <= state_->log.Last().index) {
    state_->Emit(EventType::kLogTruncated, pull_donor_, first->index);
  }
  pulled_.erase(pulled_.begin(), first);
  ContinueLog(std::exchange(pulled_, {}));
}

void Campaign::StartVote(Term released_term) {
  CHECK(!state_->IsBound() && state_->role != Role::kLeader && state_->AmVoter())
      << "[H-4] a bound replica campaigns";
  if (released_term.IsSet()) {  // A handover begins here, without a probe.
    Stop();
    SeeTerm(released_term);
    election_at_ = Instant::max();
  }
  state_->role = Role::kCandidate;
  state_->hs.bound_leader = ReplicaId();
  state_->hs.bound_store = StoreId();
  state_->hs.bound_term = Term();
  state_->hs.bound_epoch = Epoch();
  state_->was_bound = false;
  state_->leader = lost_leader_ = ReplicaId();
  StandForNextTerm(released_term);
}

void Campaign::StandForNextTerm(Term released_term) {
  CHECK(state_->StandsForVotes() && state_->AmVoter()) << "[H-2] only a voter stands for election";
  state_->hs.term =
      std::max({state_->hs.term, highest_seen_term_, state_->hs.released_term}).Next();
  state_->hs.vote = state_->options.self;
  state_->hard_state_changed = true;
  votes_.clear();
  own_vote_pending_ = true;  // It counts once it is durable [H-1].
  campaign_released_ = released_term;
  attempt_resend_ = state_->now.boot + AttemptWait();
  attempt_ends_ = state_->now.boot + 2 * AttemptWait();
  state_->Emit(EventType::kCampaignVoting);
  for (const Member& member : state_->others) SendVoteRequest(member);
}

void Campaign::SendVoteRequest(const Member& to) {
  if (!state_->configuration.IsVoter(to.replica)) return;
  VoteRequest request;
  request.last = state_->log.Last();
  request.released_term = campaign_released_;
  const auto answer = probe_answers_.find(to.replica);
  if (answer != probe_answers_.end() && answer->second.status == ProbeStatus::kOk) {
    request.nonce = answer->second.nonce;
  } else if (!campaign_released_.IsSet()) {
    return;  // Would be refused: it did not say ok.
  }
  state_->Send(to, request);
}

void Campaign::RepeatVoteRequests() {
  for (const Member& member : state_->others) {
    if (!HasVoteOf(member.replica)) SendVoteRequest(member);
  }
}

bool Campaign::OnVoteReply(const Message& m, const VoteReply& reply) {
  if (m.term > state_->hs.term && state_->role == Role::kCandidate) {
    ++failed_attempts_;
    AdoptTerm(m.term, /*rearms=*/true);
    return false;
  }
  return state_->StandsForVotes() && m.term == state_->hs.term && reply.granted;
}

void Campaign::OnHandedOut(uint64_t persist_sequence) {
  if (std::exchange(own_vote_pending_, false)) own_vote_sequence_ = persist_sequence;
}

bool Campaign::IsOwnVoteDurable(uint64_t persisted_sequence) const {
  return state_->StandsForVotes() && !own_vote_pending_ && own_vote_sequence_ <= persisted_sequence;
}

// [H-2] The votes are of distinct members, and the own one is among them and durable.
bool Campaign::HasWon() const {
  const auto granted = [this](ReplicaId id) { return HasVoteOf(id); };
  return granted(state_->options.self) && HasQuorum(state_->configuration, granted);
}

}  // namespace rasputin::consensus
