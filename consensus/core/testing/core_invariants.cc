// The list of invariants; see core_invariants.h.

#include "consensus/core/testing/core_invariants.h"

#include <algorithm>
#include <variant>

#include "absl/strings/str_cat.h"
#include "consensus/core/core_impl.h"

namespace rasputin::consensus {

CoreInvariants::CoreInvariants(const Core* core, std::vector<std::string>* violations)
    : core_(core),
      violations_(violations),
      last_(core->hard_state()),
      last_commit_(core->commit_index()),
      last_applied_(core->applied_index()) {}

void CoreInvariants::Require(bool holds, const char* what) {
  if (!holds) {
    violations_->push_back(absl::StrCat("replica ", core_->self().value(), " term ",
                                        core_->term().value(), ": ", what));
  }
}

void CoreInvariants::Check() {
  CheckRole();
  CheckProgress();
  CheckIndexes();
  CheckDurableState();
}

void CoreInvariants::CheckRole() {
  const Core::Impl& impl = *core_->impl_;
  const CoreState& state = impl.state_;
  const bool bound = state.IsBound();
  switch (state.role) {
    case Role::kFollower:
      Require(impl.campaign_.election_at() == Instant::max() || !bound || !state.was_bound,
              "[H-4] a bound replica has an election timer");
      Require(bound || state.damaged || state.was_bound || !state.AmVoter() ||
                  impl.campaign_.election_at() != Instant::max(),
              "[H-5] an unbound voter would never campaign");
      break;
    case Role::kProbing:
    case Role::kPulling:
      Require(!bound, "[H-4] a bound replica campaigns");
      Require(impl.campaign_.attempt_ends() != Instant::max(), "[H-5] an attempt without an end");
      break;
    case Role::kCandidate:
      Require(!bound, "[H-4] a bound replica campaigns");
      Require(state.hs.vote == core_->self(), "[H-2] a candidate without its own vote");
      break;
    case Role::kLeader:
      Require(!bound, "[H-4] a leader is bound to another");
      Require(state.hs.vote == core_->self(), "[H-2] a leader without its own vote");
      Require(state.leader == core_->self(), "a leader that does not know that it leads");
      Require(state.hs.released_term < state.hs.term, "[H-11] leads a released term");
      break;
  }
  Require(state.role == Role::kLeader || impl.replicator_.reads_.empty(),
          "[H-10] reads without a leader");
}

void CoreInvariants::CheckProgress() {
  const Core::Impl& impl = *core_->impl_;
  const CoreState& state = impl.state_;
  if (state.role != Role::kLeader) {
    Require(impl.replicator_.progress_.empty(), "progress kept after the leadership ended");
    return;
  }
  Require(core_->LeaseEnd() == impl.lease_.EndOver(state.configuration, /*held=*/false),
          "[H-6] the cached end of the lease is not the computed one");
  const bool voting = state.reelection == Reelection::kVoting;
  Require(voting ? impl.leadership_.led_term() < state.hs.term
                 : impl.leadership_.led_term() == state.hs.term,
          "[H-12] leads another term than its own without a campaign");
  Require(!voting || impl.campaign_.attempt_ends() != Instant::max(),
          "[H-12] a campaign without an end");
  for (const auto& [id, progress] : impl.replicator_.progress_) {
    Require(progress.match < progress.next, "next index not above the match index");
    Require(progress.match <= state.log.Last().index, "match index beyond the log");
    Require(progress.acked_round <= progress.sent_round, "an answer to a round never sent");
    const Member* member = state.configuration.Find(id);
    Require(member != nullptr, "[H-2] progress of a stranger");
    if (member == nullptr || impl.replicator_.flush_needed_ || progress.dormant || voting) continue;
    Require(!impl.replicator_.Outstanding(*member, progress) || progress.reading_from.IsSet() ||
                progress.retry_at != Instant::max(),
            "something is unanswered and no timer runs");
    Require(impl.replicator_.Outstanding(*member, progress) ||
                !impl.replicator_.Reachable(progress) || progress.NeedsSnapshot() ||
                impl.replicator_.DefersAnnouncement(progress) ||
                progress.sent_commit >= std::min(impl.replicator_.Announced(), progress.match),
            "[H-9] a member that has an entry is not told that it is committed");
  }
}

void CoreInvariants::CheckIndexes() {
  const Core::Impl& impl = *core_->impl_;
  const CoreState& state = impl.state_;
  Require(state.applied <= impl.handed_out_, "applied what was not handed out");
  Require(impl.handed_out_ <= state.commit, "handed out what is not committed");
  Require(state.commit <= state.log.Last().index, "committed beyond the log");
  Require(state.log.Persisted() <= state.log.Last().index, "persisted beyond the log");
  Require(state.log.Last().term <= state.hs.term,
          "[H-13] the log is of a later term than one's own");
  Require(last_commit_ <= state.commit, "[H-9] the commit index went back");
  const auto& configurations = state.configurations;
  Require(!configurations.empty() && configurations.back().configuration == state.configuration &&
              configurations.back().index <= state.log.Last().index,
          "[H-14] another configuration is in force than the last one appended");
  // Once a leader has committed in its term, only the last configuration may be uncommitted.
  Require(configurations.size() < 2 ||
              configurations[configurations.size() - 2].index <= state.commit ||
              state.role != Role::kLeader || state.commit < impl.replicator_.term_start_,
          "[H-14] two changes at once");
  Require(last_applied_ <= state.applied, "the applied index went back");
  last_commit_ = state.commit;
  last_applied_ = state.applied;
}

void CoreInvariants::CheckDurableState() {
  const HardState& now = core_->hard_state();
  Require(last_.term <= now.term, "[H-2] the term went back");
  Require(last_.term != now.term || !last_.vote.IsSet() || last_.vote == now.vote,
          "[H-2] two votes in one term");
  Require(last_.released_term <= now.released_term, "[H-11] a release was taken back");
  Require(now.bound_term <= now.term, "[H-4] bound to a term above one's own");
  Require(last_.bound_leader != now.bound_leader || last_.bound_term != now.bound_term ||
              last_.bound_epoch <= now.bound_epoch,
          "[H-4] bound to an earlier epoch than before");
  last_ = now;
}

void CoreInvariants::CheckReady(const Ready& ready) {
  Require((ready.persist_sequence != 0) == (ready.hard_state.has_value() || !ready.entries.empty()),
          "a persist sequence without anything to persist, or the reverse");
  for (const Message& m : ready.send_now) {
    Require(!std::holds_alternative<VoteReply>(m.body) &&
                !std::holds_alternative<VoteRequest>(m.body) &&
                !std::holds_alternative<AppendReply>(m.body) &&
                !std::holds_alternative<PullReply>(m.body) &&
                !std::holds_alternative<ProbeReply>(m.body) &&
                !std::holds_alternative<ReleaseAck>(m.body),
            "[H-1] vouches for what may not be durable");
  }
  for (size_t i = 1; i < ready.committed.size(); ++i) {
    Require(ready.committed[i].index == ready.committed[i - 1].index.Next(),
            "committed entries are not contiguous");
  }
}

}  // namespace rasputin::consensus
