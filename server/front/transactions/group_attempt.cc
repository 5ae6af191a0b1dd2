// See group_attempt.h.

#include "server/front/transactions/group_attempt.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "absl/algorithm/container.h"
#include "kv/txn/answer.h"

namespace rasputin::server {
namespace {

// An attempt in key order holds its first lock while it asks the other ranges one by one. So it has
// at most this many parts, and is expected to take at most this share of an attempt's time.
constexpr size_t kPartsInKeyOrderMax = 8;
constexpr int kKeyOrderTimeDivisor = 40;
constexpr Duration kGroupTimeMin = std::chrono::seconds(1);
// A prepare that is given up is sent again. So it gets the time to cross two links of 20 Mbit/s.
constexpr Duration kAttemptTimePerMebibyte = std::chrono::seconds(1);

Contention JoinContention(const GroupAttempt::Members& members) {
  Contention all = members.front()->contention;
  for (const auto& member : members) {
    const Contention& one = member->contention;
    all.rank = std::min(all.rank, one.rank);
    all.conflicts = std::max(all.conflicts, one.conflicts);
    all.vote_time = std::max(all.vote_time, one.vote_time);
    all.lost_in_key_order |= one.lost_in_key_order;
    if (all.contested.empty()) all.contested = one.contested;
  }
  return all;
}

// Returns in how many parts each member has a key. That is 0 if it has none in the primary's part.
std::vector<size_t> CountParts(const Plan& plan) {
  std::vector<size_t> parts(plan.outline.members_size());
  std::vector<bool> is_at_primary(parts.size());
  for (const Plan::Part& part : plan.parts) {
    std::optional<uint32_t> last;
    for (const auto& participant : part.body.participants()) {
      if (std::exchange(last, participant.member()) != participant.member())
        ++parts[participant.member()];
      if (part.has_primary) is_at_primary[participant.member()] = true;
    }
  }
  for (size_t i = 0; i < parts.size(); ++i) parts[i] = is_at_primary[i] ? parts[i] : 0;
  return parts;
}

Voted Answered(std::string answer) {
  Voted voted;
  voted.next = Voted::Next::kAnswer;
  voted.answer = std::move(answer);
  return voted;
}

void HearObjection(const Objection& objection, Voted* voted) {
  const storage::v1::TxnVotes& votes = objection.votes;
  voted->result.failure.reset();
  voted->next = Voted::Next::kJudge;
  voted->result.votes = votes;
  if (votes.verdict() == storage::v1::TxnVotes::VERDICT_ANSWERED) {
    voted->result.kind = AttemptResult::Kind::kAnswered;
  } else if (votes.verdict() == storage::v1::TxnVotes::VERDICT_COMPARISON_FAILED) {
    voted->result.kind = AttemptResult::Kind::kComparisonFailed;
  } else if (votes.verdict() == storage::v1::TxnVotes::VERDICT_NO) {
    voted->result.kind = AttemptResult::Kind::kConflict;
    voted->result.lane = objection.range.value();
  } else if (votes.verdict() == storage::v1::TxnVotes::VERDICT_UNSPECIFIED) {
    voted->result.kind = AttemptResult::Kind::kStale;  // Its key is reserved [T-71].
    voted->result.lane = objection.range.value();
  } else {
    voted->next = Voted::Next::kAlone;
  }
}

}  // namespace

Task<AttemptResult::Kind> GroupAttempt::Decide(Members* undecided, bool expects_locks) {
  const Members members = std::exchange(*undecided, {});
  CHECK(!members.empty() && !attempt_.has_value());
  const Instant began = scheduler_->now().boot;
  for (const auto& member : members) member->is_voting = true;
  const auto plan = std::make_shared<Plan>(PlanFor(members));
  for (const auto& member : members) plan->renames = std::min(plan->renames, member->call.renames);
  for (const auto& member : members) plan->callers.push_back(member->call.caller);
  Voted common;
  common.plan = plan;
  // [T-111] A range may have gone down while the members stood in the queue.
  if (absl::c_any_of(members, [](const auto& one) { return one->pass->NeedsRangeThatIsDown(); }))
    common.next = Voted::Next::kAgain;
  // Routes may have changed, so that no range is common any more.
  if (plan->state == Plan::State::kReady && members.size() > 1 &&
      absl::c_linear_search(CountParts(*plan), 0))
    common.next = Voted::Next::kAgain;
  if (plan->state != Plan::State::kReady || common.next == Voted::Next::kAgain) {
    for (const auto& member : members) member->voted.Set(common);
    co_return AttemptResult::Kind::kStale;
  }
  const VoteOrder order = OrderFor(members, *plan, expects_locks);
  attempt_.emplace(store_, counters_, scheduler_, dispatcher_, resolver_, numbers_, order);
  common.result = co_await Vote(&members, plan.get(), order.kind);
  common.order = order.kind;
  common.took = scheduler_->now().boot - began;
  const AttemptResult::Kind kind = common.result.kind;
  if (members.size() == 1) {
    if (kind == AttemptResult::Kind::kDone)
      members[0]->committed_at = common.result.votes.version();
    members[0]->voted.Set(std::move(common));
  } else if (kind == AttemptResult::Kind::kDone || kind == AttemptResult::Kind::kAnswered) {
    ++counters_->transactions.groups;
    counters_->transactions.grouped += members.size();
    AnswerCommitted(members, common);
  } else {
    *undecided = AnswerFailed(members, common);
  }
  co_return kind;
}

// The time of a prepare that waits for locks says nothing about its range, so it takes no place.
Task<AttemptResult> GroupAttempt::Vote(const Members* members, Plan* plan, VoteOrder::Kind order) {
  for (const auto& member : *members)
    order == VoteOrder::Kind::kAtOnce ? member->pass->Occupy() : member->pass->Vacate();
  AnswerWatch watch;
  watch.on_answer = [&](const Plan::Part& part, const RangeAnswer& answer, Duration took) {
    gate_->OnAnswer(part.extent.first_key, answer, took);
    for (const auto& member : *members) member->pass->OnVote(answer);
  };
  watch.may_keep = [members](uint64_t bytes) { return members->front()->pass->Keep(bytes); };
  AttemptResult result = co_await attempt_->Decide(plan, &watch, DeadlineFor(*members));
  for (const auto& member : *members) member->pass->Vacate();
  co_return result;
}

Task<bool> GroupAttempt::CommitAtPrimary() {
  if (!attempt_.has_value()) co_return false;
  const bool committed = co_await attempt_->CommitAtPrimary();
  for (auto& [member, answer] : std::exchange(held_answers_, {})) {
    Voted voted = Answered(std::move(answer));
    if (!committed) {
      voted.next = Voted::Next::kAgain;
      voted.result.maybe_committed = true;
    }
    member->voted.Set(std::move(voted));
  }
  co_return committed;
}

Task<> GroupAttempt::CleanUp() {
  if (attempt_.has_value()) co_await attempt_->CleanUp();
}

// The attempt ends in time to tell each member that nothing was executed. But a member with little
// time must not make all fail, so it gets an unknown outcome instead.
Instant GroupAttempt::DeadlineFor(const Members& members) const {
  const auto [first, last] =
      std::minmax_element(members.begin(), members.end(),
                          [](const auto& a, const auto& b) { return a->until < b->until; });
  uint64_t bytes = 0;
  for (const auto& member : members) bytes += member->call.bytes;
  const Duration time = options_->transactions.attempt_duration +
                        kAttemptTimePerMebibyte * static_cast<int64_t>(bytes >> 20);
  return std::min({std::max((*first)->until, scheduler_->now().boot + kGroupTimeMin),
                   (*last)->until, scheduler_->now().boot + time});
}

const std::string* GroupAttempt::AnchorOf(const Ballot& member) const {
  const auto is_common = [this](const std::string& key) {
    const range::RangeDescriptor* range = router_->Locate(key);
    return range != nullptr && absl::c_linear_search(common_, range->range_id());
  };
  const storage::v1::Transaction& transaction = *member.call.transaction;
  if (const std::string* primary = PrimaryOf(transaction); is_common(*primary)) return primary;
  const auto& failed = member.branch.failed;
  for (const auto& operation : failed ? transaction.otherwise() : transaction.operations()) {
    if (is_common(operation.key())) return &operation.key();
  }
  if (failed.has_value()) return &failed->key();
  for (const auto& comparison : transaction.comparisons()) {
    if (is_common(comparison.key())) return &comparison.key();
  }
  return nullptr;
}

Plan GroupAttempt::PlanFor(const Members& members) const {
  std::vector<PlannedCommit> commits;
  commits.reserve(members.size());
  for (const auto& member : members)
    commits.push_back({member->call.transaction.get(), &member->branch, member->call.id});
  if (members.size() > 1) commits[0].anchor = AnchorOf(*members[0]);
  Plan plan = MakePlan(commits, *router_);
  if (std::any_of(members.begin(), members.end(),
                  [](const auto& one) { return one->passes_reservations; })) {
    for (Plan::Part& part : plan.parts) part.body.set_turn(1);
  }
  return plan;
}

VoteOrder GroupAttempt::OrderFor(const Members& members, const Plan& plan,
                                 bool expects_locks) const {
  const TransactionOptions& options = options_->transactions;
  const Contention contention = JoinContention(members);
  // After a conflict, a single job would rather read its comparisons than wait for locks.
  if (members.size() == 1 && !members[0]->call.transaction->comparisons().empty())
    expects_locks = false;
  if (!contention.reads_much && !expects_locks && contention.conflicts < options.parallel_attempts)
    return {};
  const Duration time_in_order = contention.vote_time * static_cast<int64_t>(plan.parts.size() - 1);
  const bool suits_key_order = !contention.lost_in_key_order &&
                               plan.parts.size() <= kPartsInKeyOrderMax &&
                               time_in_order <= options.attempt_duration / kKeyOrderTimeDivisor;
  if (suits_key_order) return {VoteOrder::Kind::kByKey, 0, "", false};
  return {VoteOrder::Kind::kByRank, contention.rank, contention.contested, contention.reads_much};
}

// Until the primary has the outcome, the loss of any range can undo the attempt. So a member that
// does not name them all must wait for that, or it would depend on ranges that are not its own.
void GroupAttempt::AnswerCommitted(const Members& members, const Voted& common) {
  const storage::v1::TxnVotes& votes = common.result.votes;
  const bool by_lock_resolver = common.result.kind == AttemptResult::Kind::kAnswered;
  const uint64_t version = by_lock_resolver ? votes.outcome().committed_at() : votes.version();
  std::vector<std::string> answers;
  if (by_lock_resolver) {
    answers.assign(votes.outcome().answers().begin(), votes.outcome().answers().end());
  } else {
    answers = kv::EncodeAnswers(common.plan->outline, votes, version);
  }
  CHECK_EQ(answers.size(), members.size()) << "[T-95] each member has an answer";
  const std::vector<size_t> parts = CountParts(*common.plan);
  for (size_t i = 0; i < members.size(); ++i) {
    members[i]->committed_at = version + i;
    if (by_lock_resolver || parts[i] == common.plan->parts.size()) {
      members[i]->voted.Set(Answered(std::move(answers[i])));
    } else {
      held_answers_.emplace_back(members[i], std::move(answers[i]));
    }
  }
}

// A failure of one range says nothing about the members that have no key there, and its refusal may
// be meant for another member.
GroupAttempt::Members GroupAttempt::AnswerFailed(const Members& members, const Voted& common) {
  using Kind = AttemptResult::Kind;
  const AttemptResult& whole = common.result;
  Voted bystander;
  bystander.plan = common.plan;
  bystander.order = common.order;
  bystander.took = common.took;
  const bool is_for_all = whole.kind <= Kind::kConflict && whole.objections.empty();
  bystander.result.kind = is_for_all ? whole.kind : Kind::kDone;
  bystander.result.maybe_committed = whole.maybe_committed;
  bystander.result.aborted = whole.aborted;
  bystander.result.contested = whole.contested;
  bystander.result.blocked = whole.blocked;
  if (!is_for_all) bystander.next = Voted::Next::kAgain;
  std::vector<Voted> all(members.size(), bystander);
  if (whole.kind > Kind::kConflict) {
    for (const uint32_t member : whole.members) {
      Voted& voted = all.at(member);
      voted.next = whole.kind == Kind::kUnavailable ? Voted::Next::kJudge : Voted::Next::kAlone;
      voted.result.kind = whole.kind;
      voted.result.failure = whole.failure;
      voted.result.lane = whole.lane;
    }
  }
  for (const Objection& objection : whole.objections) {
    Voted& voted = all.at(objection.votes.member());
    if (voted.result.kind != Kind::kAnswered) HearObjection(objection, &voted);
  }
  Members survivors;
  for (size_t i = 0; i < members.size(); ++i) {
    if (all[i].next == Voted::Next::kAgain && !whole.maybe_committed && !members[i]->is_withdrawn) {
      members[i]->is_voting = false;
      survivors.push_back(members[i]);
    } else {
      members[i]->voted.Set(std::move(all[i]));
    }
  }
  return survivors;
}

}  // namespace rasputin::server
