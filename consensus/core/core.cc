// See core.h and core_impl.h.

#include "consensus/core/core.h"

#include <glog/logging.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "consensus/core/core_impl.h"
#include "consensus/core/prefetch.h"

namespace rasputin::consensus {

Core::Impl::Impl(const CoreOptions& options, const InitialState& initial, const LogView* log,
                 const LeaseView* leases, const ClockReading& now)
    : state_(options, initial, log, leases, now),
      handed_out_(initial.applied),
      written_term_(initial.hard_state.term) {
  if (!state_.RestoreConfigurations(initial.configuration)) StopDamaged();
  state_.SetConfiguration();
  if (state_.damaged) return;
  follower_.Restore();
  if (initial.leads_first_term) {
    CHECK(state_.hs.term == Term(1) && state_.hs.vote == state_.options.self) << "[H-15]";
    leadership_.BecomeLeader();
  } else if (!state_.was_bound) {
    campaign_.Arm();
  }
}

void Core::Impl::Refresh() {
  if (state_.role == Role::kLeader) {
    leadership_.CheckLease();
  } else {
    follower_.CheckBinding();
  }
}

bool Core::Impl::LeadsUndisturbed() const {
  return state_.role == Role::kLeader && lease_.had_lease() &&
         state_.reelection == Reelection::kNone && leadership_.HasTickedLeases() &&
         lease_.IsValid(state_.now) && state_.now.boot < NextDeadline();
}

void Core::Impl::Tick(const ClockReading& now) {
  state_.Advance(now);
  if (state_.damaged || LeadsUndisturbed()) return;
  const bool was_bound = state_.was_bound;
  Refresh();
  if (state_.role == Role::kLeader) {
    leadership_.Tick();
  } else {
    // The tick that ends a binding begins no campaign, so that the owner can still postpone it.
    if (!was_bound) campaign_.Tick();
    follower_.Tick();
  }
  releases_.Tick();
}

void Core::Impl::Step(const ClockReading& now, const Message& m) {
  state_.Advance(now);
  if (state_.damaged || m.to != state_.options.self || m.from == state_.options.self) return;
  if (auto* request = std::get_if<AppendRequest>(&m.body)) {
    return follower_.OnAppendRequest(m, *request);
  }
  if (auto* reply = std::get_if<AppendReply>(&m.body)) return leadership_.OnAppendReply(m, *reply);
  Refresh();
  if (auto* probe = std::get_if<ProbeRequest>(&m.body)) {
    voter_.OnProbeRequest(m, *probe);
  } else if (auto* probed = std::get_if<ProbeReply>(&m.body)) {
    if (campaign_.OnProbeReply(m, *probed)) leadership_.OnReelectionProbeReply();
  } else if (auto* vote = std::get_if<VoteRequest>(&m.body)) {
    voter_.OnVoteRequest(m, *vote);
  } else if (auto* voted = std::get_if<VoteReply>(&m.body)) {
    leadership_.OnVoteReply(m, *voted);
  } else if (auto* pull = std::get_if<PullRequest>(&m.body)) {
    if (!voter_.OnPullRequest(m, *pull)) StopDamaged();
  } else if (auto* pulled = std::get_if<PullReply>(&m.body)) {
    campaign_.OnPullReply(m, *pulled);
  } else if (auto* release = std::get_if<Release>(&m.body)) {
    follower_.OnRelease(m, *release);
  } else if (auto* ack = std::get_if<ReleaseAck>(&m.body)) {
    releases_.OnAck(m, *ack);
  } else if (auto* query = std::get_if<ReleaseQuery>(&m.body)) {
    leadership_.OnReleaseQuery(m, *query);
  } else if (std::holds_alternative<SnapshotChunk>(m.body)) {
    follower_.OnSnapshotComplete(m);
  }
}

void Core::Impl::StopDamaged() {
  if (state_.role == Role::kLeader) {
    leadership_.StopLeading(AbdicationReason::kRequested, ReplicaId());
  } else {
    campaign_.Stop();
  }
  state_.damaged = true;
  campaign_.Disarm();
}

// A leader may be ahead of its own disk [H-9]. A follower hands out only what is durable here, and
// only in a durable term [H-19]. Counter-example: it applies an entry of term 1 that term 3 has
// committed, and restarts in term 2. The deposed leader of term 2 then overwrites that entry.
Index Core::Impl::ApplicableUntil() const {
  if (state_.role == Role::kLeader) return state_.commit;
  if (written_term_ != state_.hs.term || term_sequence_ > persisted_sequence_) return handed_out_;
  return std::min(state_.commit, state_.log.Persisted());
}

void Core::Impl::LimitUnapplied(uint64_t bytes) {
  CHECK_GT(bytes, 0u);
  unapplied_limit_ = std::min(bytes, state_.options.max_unapplied_bytes);
}

void Core::Impl::EmitCommitted() {
  const Index until = ApplicableUntil();
  while (handed_out_ < until && handed_out_bytes_ < unapplied_limit_) {
    auto read = state_.log.TakeCommitted(
        handed_out_.Next(), until, std::min(state_.options.max_append_bytes, unapplied_limit_));
    if (!read.ok()) return StopDamaged();
    handed_out_ = read->back().index;
    for (const Entry& entry : *read) handed_out_bytes_ += entry.payload.size();
    if (state_.ready.committed.empty()) {
      state_.ready.committed = *std::move(read);
    } else {
      state_.ready.committed.insert(state_.ready.committed.end(),
                                    std::make_move_iterator(read->begin()),
                                    std::make_move_iterator(read->end()));
    }
  }
}

Ready Core::Impl::TakeReady() {
  if (!state_.damaged) {
    if (!replicator_.Flush()) StopDamaged();
    EmitCommitted();
  }
  if (state_.hard_state_changed || state_.log.HasPending()) {
    state_.ready.persist_sequence = ++persist_sequence_;
    if (state_.hard_state_changed) {
      state_.ready.hard_state = state_.hs;
      state_.hard_state_changed = false;
    }
    state_.ready.entries = state_.log.TakePending(persist_sequence_);
    if (written_term_ != state_.hs.term) {
      written_term_ = state_.hs.term;
      term_sequence_ = persist_sequence_;
    }
    campaign_.OnHandedOut(persist_sequence_);
  }
  return std::exchange(state_.ready, Ready());
}

bool Core::Impl::HasReady() const {
  if (!state_.ready.Empty() || state_.hard_state_changed || state_.log.HasPending()) return true;
  if (state_.damaged) return false;
  if (replicator_.NeedsFlush()) return true;
  return handed_out_bytes_ < unapplied_limit_ && handed_out_ < ApplicableUntil();
}

void Core::Impl::OnPersisted(const ClockReading& now, uint64_t persist_sequence) {
  state_.Advance(now);
  CHECK(persist_sequence <= persist_sequence_) << "never handed out";
  persisted_sequence_ = std::max(persisted_sequence_, persist_sequence);
  state_.log.OnPersisted(persist_sequence);
  if (state_.damaged) return;
  if (state_.role == Role::kLeader) leadership_.AdvanceCommit();
  if (campaign_.IsOwnVoteDurable(persisted_sequence_)) {
    campaign_.AddVote(state_.options.self);
    leadership_.CountVotes();
  }
}

void Core::Impl::OnApplied(Index applied) {
  CHECK(applied >= state_.applied && applied <= handed_out_) << "applied what was not handed out";
  state_.applied = applied;
  if (state_.applied == handed_out_) handed_out_bytes_ = 0;
  state_.ForgetAppliedConfigurations();
  if (state_.role == Role::kLeader) leadership_.OnApplied();
}

void Core::Impl::LearnCommitted(const ClockReading& now, LogPosition position) {
  state_.Advance(now);
  if (state_.damaged || position.index <= state_.commit) return;
  CHECK(position.index <= state_.log.Last().index && state_.log.Holds(position))
      << "what is committed is not in the log; range " << state_.options.range;
  state_.CommitTo(position.index);
  if (state_.role == Role::kLeader) leadership_.OnCommitted();
}

Instant Core::Impl::NextDeadline() const {
  if (state_.damaged) return Instant::max();
  const Instant releases = releases_.NextDeadline();
  if (state_.role == Role::kLeader) return std::min(releases, leadership_.NextDeadline());
  if (state_.was_bound)
    return state_.IsBound() ? std::min(releases, follower_.NextDeadline()) : state_.now.boot;
  return std::min(releases, campaign_.NextDeadline());
}

void Core::Impl::PrefetchTables() const {
  __builtin_prefetch(state_.configuration.voters.data());
  __builtin_prefetch(state_.others.data());
  __builtin_prefetch(&state_.configurations.back());
  state_.log.Prefetch();
  replicator_.Prefetch();
}

Core::Core(const CoreOptions& options, const InitialState& initial, const LogView* log,
           const LeaseView* leases, const ClockReading& now)
    : impl_(std::make_unique<Impl>(options, initial, log, leases, now)) {}
Core::~Core() = default;

void Core::Tick(const ClockReading& now) { impl_->Tick(now); }
void Core::Step(const ClockReading& now, const Message& message) { impl_->Step(now, message); }
ProposeResult Core::Propose(const ClockReading& now, absl::Cord command, Announce announce) {
  return impl_->leadership_.Propose(now, std::move(command), announce);
}
ProposeResult Core::ProposeConfiguration(const ClockReading& now, const Configuration& target) {
  return impl_->leadership_.ProposeConfiguration(now, target);
}
void Core::OnSnapshotSent(const ClockReading& now, ReplicaId to, bool installed) {
  impl_->replicator_.OnSnapshotSent(now, to, installed);
}
void Core::OnEntriesAdvanced(const ClockReading& now, StoreId peer) {
  impl_->leadership_.OnEntriesAdvanced(now, peer);
}
void Core::AnnounceHeldByAll() { impl_->replicator_.AnnounceHeldByAll(); }
void Core::OnEntriesRead(ReplicaId member, std::vector<Entry> entries) {
  impl_->replicator_.OnEntriesRead(member, std::move(entries));
}
bool Core::TransferLeadership(const ClockReading& now, ReplicaId target) {
  return impl_->leadership_.TransferLeadership(now, target);
}
void Core::Abdicate(const ClockReading& now) {
  impl_->state_.Advance(now);
  if (role() != Role::kLeader) return;
  impl_->leadership_.StopLeading(AbdicationReason::kRequested, ReplicaId());
}
void Core::QueryBinding(const ClockReading& now) {
  impl_->state_.Advance(now);
  if (log_damaged() || role() == Role::kLeader) return;
  impl_->follower_.CheckBinding();
  impl_->follower_.SendReleaseQuery();
}
bool Core::RequestReadIndex(const ClockReading& now, uint64_t context) {
  return impl_->replicator_.RequestReadIndex(now, context);
}
Ready Core::TakeReady() { return impl_->TakeReady(); }
bool Core::HasReady() const { return impl_->HasReady(); }
void Core::OnPersisted(const ClockReading& now, uint64_t persist_sequence) {
  impl_->OnPersisted(now, persist_sequence);
}
void Core::LimitUnapplied(uint64_t bytes) { impl_->LimitUnapplied(bytes); }
void Core::OnApplied(Index applied) { impl_->OnApplied(applied); }
void Core::LearnCommitted(const ClockReading& now, LogPosition position) {
  impl_->LearnCommitted(now, position);
}
bool Core::MayServeRead(const ClockReading& now) const {
  return impl_->leadership_.MayServeRead(now);
}
bool Core::IsEstablishedLeader(const ClockReading& now) const {
  return impl_->leadership_.IsEstablished(now);
}
bool Core::IsServingLeader(const ClockReading& now) const {
  return impl_->lease_.IsServingLeader(now);
}
DualInstant Core::LeaseEnd() const { return impl_->lease_.End(); }
Role Core::role() const { return impl_->state_.role; }
Term Core::term() const { return impl_->state_.hs.term; }
ReplicaId Core::self() const { return impl_->state_.options.self; }
Index Core::commit_index() const { return impl_->state_.commit; }
Index Core::applied_index() const { return impl_->state_.applied; }
Index Core::last_index() const { return impl_->state_.log.Last().index; }
const HardState& Core::hard_state() const { return impl_->state_.hs; }
const Configuration& Core::configuration() const { return impl_->state_.configuration; }
StoreId Core::leader_store_hint() const { return impl_->state_.LeaderStoreHint(); }
std::vector<MemberProgress> Core::ListProgress(const ClockReading& now) const {
  return impl_->replicator_.ListProgress(now);
}
Index Core::held_by_all() const {
  return role() == Role::kLeader ? impl_->replicator_.HeldByAll() : impl_->follower_.held_by_all();
}
bool Core::log_damaged() const { return impl_->state_.damaged; }
bool Core::releasing(bool alive) const { return impl_->releases_.IsReleasing(alive); }
Instant Core::NextDeadline() const { return impl_->NextDeadline(); }
bool Core::IsDueToCampaign(const ClockReading& now) const { return impl_->campaign_.IsDue(now); }
bool Core::HasContactQuorum() const { return impl_->campaign_.HasContactQuorum(); }
void Core::DelayCampaign(const ClockReading& now) { impl_->campaign_.Delay(now); }
void Core::PostponeCampaign(const ClockReading& now) { impl_->campaign_.Postpone(now); }
bool Core::ResumeCampaign(const ClockReading& now) { return impl_->campaign_.Resume(now); }
void Core::PrefetchState() const { PrefetchObject(impl_.get()); }
void Core::PrefetchTables() const { impl_->PrefetchTables(); }

}  // namespace rasputin::consensus
