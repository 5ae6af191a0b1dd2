// See voter.h.

#include "consensus/core/voter.h"

#include <utility>

namespace rasputin::consensus {

ProbeStatus Voter::ProbeAnswerFor(ReplicaId from) const {
  if (state_->role == Role::kLeader) return ProbeStatus::kBound;
  if (state_->IsBound() && state_->hs.bound_leader != from) return ProbeStatus::kBound;
  if (!state_->leases->MayVote(state_->now)) return ProbeStatus::kNotNow;
  // [H-2]: a campaign of another, or one's own, is under way.
  if (state_->now.boot < vote_hold_until_ || state_->role == Role::kCandidate)
    return ProbeStatus::kNotNow;
  return ProbeStatus::kOk;
}

void Voter::OnProbeRequest(const Message& m, const ProbeRequest& request) {
  campaign_->SeeLog(request.last);
  // A repeated request gets the nonce it got: the first answer may be the one that is used.
  IssuedNonce& issued = nonces_[m.from];
  if (!issued.nonce.IsSet() || issued.attempt != request.attempt) {
    issued = {Nonce(++next_nonce_), state_->now.boot, request.attempt};
  }
  ProbeReply reply;
  reply.attempt = request.attempt;
  reply.status = ProbeAnswerFor(m.from);
  reply.term = state_->hs.term;
  reply.last = state_->log.Last();
  reply.nonce = issued.nonce;
  if (reply.status == ProbeStatus::kBound) {
    const bool leads = state_->role == Role::kLeader;
    reply.bound_to = leads ? state_->options.self : state_->hs.bound_leader;
    reply.bound_term = leads ? state_->hs.term : state_->hs.bound_term;
    if (!leads) follower_->SendReleaseQuery();  // [H-11]: does the binding still hold?
  }
  if (reply.status == ProbeStatus::kOk) campaign_->GiveWayTo(m.from);
  state_->Reply(m, reply);
}

bool Voter::OnPullRequest(const Message& m, const PullRequest& request) {
  PullReply reply;
  reply.attempt = request.attempt;
  reply.donor_last = state_->log.Last();
  reply.matched = state_->log.Holds(request.after);
  if (!reply.matched) {
    LogPosition hint = request.after;
    if (hint.index <= state_->log.Last().index && hint.index.IsSet())
      hint.index = hint.index.Previous();
    reply.previous = state_->log.LastNotAfter(hint, Index());
    // Its log ends before this one begins: no suffix helps it.
    if (request.after.index < state_->log.Start().index && state_->role != Role::kLeader &&
        state_->configuration.Find(m.from) != nullptr) {
      state_->ready.snapshots_wanted.push_back(m.from);
    }
  } else {
    reply.previous = request.after;
    if (request.after.index < state_->log.Last().index) {
      auto read = state_->log.Read(request.after.index.Next(), state_->log.Last().index,
                                   state_->options.max_append_bytes);
      if (!read.ok()) return false;
      reply.entries = *std::move(read);
    }
  }
  state_->Reply(m, std::move(reply));
  return true;
}

bool Voter::NonceIsFresh(ReplicaId from, Nonce nonce) const {
  const auto issued = nonces_.find(from);
  return issued != nonces_.end() && nonce.IsSet() && issued->second.nonce == nonce &&
         state_->now.boot - issued->second.at < state_->options.lease_duration / 2;
}

// Decides whether the request counts at all; if not, the term is not adopted either [H-4]. Neither
// the candidate nor this replica need be a voter as far as the own log says: it may lack the entry
// that made them so [H-14].
bool Voter::MayGrant(const Message& m, const VoteRequest& request) {
  if (m.term < state_->hs.term || state_->role == Role::kLeader) return false;
  if (state_->IsBound() && state_->hs.bound_leader != m.from) return false;
  if (!state_->leases->MayVote(state_->now)) return false;
  // [H-5]: who cannot hear us must not make us change our term; a handover's request is vouched for
  // by the release it carries.
  return request.released_term.IsSet() || NonceIsFresh(m.from, request.nonce);
}

void Voter::OnVoteRequest(const Message& m, const VoteRequest& request) {
  if (request.released_term.IsSet() && request.released_term < m.term) {
    follower_->ApplyRelease(request.released_term, m.from);
  }
  VoteReply reply;
  if (MayGrant(m, request)) {
    if (m.term > state_->hs.term) campaign_->AdoptTerm(m.term, /*rearms=*/true);
    const bool free = !state_->hs.vote.IsSet() || state_->hs.vote == m.from;
    const bool fresh = !(request.last < state_->log.Last());
    reply.granted = free && fresh;
  }
  if (reply.granted) {
    campaign_->Stop();
    if (state_->hs.vote != m.from) {
      state_->hs.vote = m.from;
      state_->hard_state_changed = true;
      state_->Emit(EventType::kVoteGranted, m.from);
    }
    campaign_->ForgetFailures();
    vote_hold_until_ = state_->now.boot + state_->options.election_delay_min;
    if (!state_->IsBound()) campaign_->Arm();
  }
  state_->Reply(m, reply);
}

}  // namespace rasputin::consensus
