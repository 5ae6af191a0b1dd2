// See follower.h.

#include "consensus/core/follower.h"

#include <glog/logging.h>

#include <algorithm>
#include <cstddef>
#include <utility>
#include <vector>

namespace rasputin::consensus {

void Follower::Restore() {
  if (state_->was_bound) state_->leader = state_->hs.bound_leader;
  asks_for_commit_ = state_->was_bound && state_->commit < state_->log.Last().index;
}

void Follower::OnAppendRequest(const Message& m, const AppendRequest& request) {
  if (!WellFormed(request.previous, request.entries, m.term)) return;
  AppendReply reply;
  const bool released = m.term <= state_->hs.released_term;
  if (m.term < state_->hs.term || released) {
    reply.conflict_hint = state_->log.Last();
    return state_->Reply(m, reply);
  }
  AcceptLeader(m, request);
  asks_for_commit_ = false;
  reply.read_context = request.read_context;
  reply.accepted = StoreEntries(request, &reply);
  if (state_->IsBound() && state_->hs.bound_leader == m.from && state_->hs.bound_term == m.term) {
    reply.bound_epoch = state_->hs.bound_epoch;
  }
  held_by_all_ = std::max(held_by_all_, request.held_by_all);
  const Index known = reply.accepted ? reply.match : Index();
  state_->CommitTo(std::min(request.commit, known));
  state_->Reply(m, reply);
}

// An append is sent by the elected leader of its term only: bound to it, whether the log matches or
// not [H-4].
void Follower::AcceptLeader(const Message& m, const AppendRequest& request) {
  CHECK(state_->role != Role::kLeader || m.term > leadership_->led_term())
      << "two leaders in one term";
  if (state_->role == Role::kLeader)
    leadership_->StopLeading(AbdicationReason::kHigherTermFailed, ReplicaId());
  if (m.term > state_->hs.term) campaign_->AdoptTerm(m.term, /*rearms=*/false);
  campaign_->Stop();
  CheckBinding();
  state_->leader = m.from;
  campaign_->SeeLeader();
  BindTo(m, request.epoch);
  if (!state_->IsBound()) campaign_->Arm();
}

// The message is from the elected leader of the current term.
void Follower::BindTo(const Message& m, Epoch epoch) {
  if (m.term <= state_->hs.released_term) return;
  if (!epoch.IsSet() || epoch < state_->leases->LowestAccepted(m.from_store)) {
    // Binds nobody, but a leader of a higher term ends the binding to another.
    if (state_->hs.bound_leader.IsSet() && state_->hs.bound_leader != m.from &&
        state_->hs.bound_term < m.term) {
      state_->hs.bound_leader = ReplicaId();
      state_->hs.bound_store = StoreId();
      state_->hs.bound_term = Term();
      state_->hs.bound_epoch = Epoch();
      state_->hard_state_changed = true;
      state_->was_bound = false;
    }
    return;
  }
  if (state_->hs.bound_leader == m.from && state_->hs.bound_term == m.term &&
      state_->hs.bound_epoch >= epoch)
    return;
  state_->hs.bound_leader = m.from;
  state_->hs.bound_store = m.from_store;
  state_->hs.bound_term = m.term;
  state_->hs.bound_epoch = epoch;
  state_->hard_state_changed = true;
  state_->was_bound = true;
  campaign_->Disarm();
  state_->Emit(EventType::kBound, m.from);
}

// Whether the logs match at `request.previous`; then its entries are in the log.
bool Follower::StoreEntries(const AppendRequest& request, AppendReply* reply) {
  const LogPosition previous = request.previous;
  if (previous.index > state_->log.Last().index) {
    reply->conflict_hint = state_->log.LastNotAfter(previous, state_->commit);
    return false;
  }
  // What lies before the start of the log is committed, so it matches any leader's.
  if (previous.index >= state_->log.Start().index && !state_->log.Holds(previous)) {
    CHECK(previous.index > state_->commit) << "a leader lacks a committed entry";
    reply->conflict_hint =
        state_->log.LastNotAfter({previous.term, previous.index.Previous()}, state_->commit);
    return false;
  }
  size_t known = 0;
  while (known < request.entries.size()) {
    const Entry& entry = request.entries[known];
    if (entry.index > state_->log.Start().index && !state_->log.Holds({entry.term, entry.index}))
      break;
    ++known;
  }
  reply->match = previous.index.Plus(request.entries.size());
  if (known == request.entries.size()) return true;
  const Index first = request.entries[known].index;
  if (first <= state_->log.Last().index) state_->Emit(EventType::kLogTruncated, ReplicaId(), first);
  std::vector<Entry> rest(request.entries.begin() + static_cast<ptrdiff_t>(known),
                          request.entries.end());
  campaign_->ContinueLog(std::move(rest));
  return true;
}

// The snapshot's entries may have been committed in any term up to its sender's.
void Follower::OnSnapshotComplete(const Message& m) {
  if (state_->role == Role::kLeader || m.term <= state_->hs.term) return;
  campaign_->AdoptTerm(m.term, /*rearms=*/true);
}

void Follower::CheckBinding() {
  if (!state_->was_bound || state_->IsBound()) return;
  state_->was_bound = false;
  state_->Emit(EventType::kBindingEnded, state_->hs.bound_leader);
  state_->leader = ReplicaId();
  campaign_->BeginSuccession();
}

void Follower::SendReleaseQuery() {
  if (!state_->IsBound() || state_->now.boot < query_after_) return;
  query_after_ = state_->now.boot + state_->options.retry_interval;
  state_->SendNow({state_->hs.bound_leader, state_->hs.bound_store},
                  ReleaseQuery{state_->hs.bound_term});
}

void Follower::Tick() {
  if (asks_for_commit_) SendReleaseQuery();
}

Instant Follower::NextDeadline() const {
  return asks_for_commit_ ? std::max(query_after_, state_->now.boot) : Instant::max();
}

void Follower::ApplyRelease(Term released, ReplicaId target) {
  if (released <= state_->hs.released_term) return;
  const bool was_bound = state_->IsBound();
  state_->hs.released_term = released;
  state_->hard_state_changed = true;
  if (state_->role == Role::kLeader) {
    // Somebody led a term above ours: our own followers are not ours any more.
    if (leadership_->led_term() <= released)
      leadership_->StopLeading(AbdicationReason::kHigherTermFailed, ReplicaId());
  }
  // A campaign in a released term could bind nobody.
  if (released > state_->hs.term && state_->role != Role::kLeader) {
    campaign_->AdoptTerm(released, /*rearms=*/true);
  }
  if (!was_bound || state_->IsBound()) return;
  state_->was_bound = false;
  state_->leader = target;
  state_->Emit(EventType::kReleased, state_->hs.bound_leader);
  if (target.IsSet() && target != state_->options.self) {
    campaign_->Arm();
  } else {
    campaign_->ArmWithin(state_->options.election_delay_min);
  }
}

void Follower::OnRelease(const Message& m, const Release& release) {
  ApplyRelease(release.released_term, release.target);
  state_->Reply(m, ReleaseAck{release.released_term});
  // A handover's target campaigns at once; the release takes the place of the probe [H-11].
  if (release.target == state_->options.self && state_->role == Role::kFollower &&
      state_->hs.term == release.released_term && campaign_->IsAllowed()) {
    campaign_->StartVote(release.released_term);
  }
}

}  // namespace rasputin::consensus
