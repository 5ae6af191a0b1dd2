// See group_attempt.h.

#include "server/front/transactions/group_attempt.h"

#include <glog/logging.h>

#include <algorithm>
#include <string>
#include <utility>

#include "kv/txn/answer.h"
#include "range/types/formats.h"
#include "server/front/directory/cluster_version.h"

namespace rasputin::server {
namespace {

// An attempt in key order holds its first lock while it asks the other ranges one by one. So it has
// at most so many parts, and is expected to take at most this share of an attempt's time.
constexpr size_t kPartsInKeyOrderMax = 8;
constexpr int kKeyOrderTimeDivisor = 40;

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

void HearObjection(const Objection& objection, Voted* voted) {
  const storage::v1::TxnVotes& votes = objection.votes;
  voted->result.failure.reset();
  voted->next = Voted::Next::kJudge;
  voted->result.votes = votes;
  if (votes.verdict() == storage::v1::TxnVotes::VERDICT_ANSWERED) {
    voted->result.kind = AttemptResult::Kind::kAnswered;
  } else if (votes.verdict() == storage::v1::TxnVotes::VERDICT_COMPARISON_FAILED) {
    voted->result.kind = AttemptResult::Kind::kComparisonFailed;
  } else if (votes.verdict() == storage::v1::TxnVotes::VERDICT_UNSPECIFIED) {
    voted->result.kind = AttemptResult::Kind::kStale;  // Its key is reserved [T-71].
    voted->result.lane = objection.range.value();
  } else {
    voted->next = Voted::Next::kAlone;
  }
}

}  // namespace

Task<AttemptResult::Kind> GroupAttempt::Decide(Members members, bool expects_locks) {
  CHECK(!members.empty() && !attempt_.has_value());
  const Instant began = now().boot;
  Instant deadline = began + options_->transactions.attempt_duration;
  for (const auto& member : members) {
    member->state = Ballot::State::kVoting;
    deadline = std::min(deadline, member->until);
  }
  const auto plan = std::make_shared<Plan>(PlanFor(members));
  Voted common;
  common.plan = plan;
  if (plan->state != Plan::State::kReady) {
    for (const auto& member : members) member->voted.Set(common);
    co_return AttemptResult::Kind::kStale;
  }
  const VoteOrder order = OrderFor(members, *plan, expects_locks);
  attempt_.emplace(*this, resolver_, numbers_, order);
  common.result = co_await attempt_->Decide(plan.get(), deadline);
  common.order = order.kind;
  common.took = now().boot - began;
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
    AnswerFailed(members, common);
  }
  co_return kind;
}

Task<bool> GroupAttempt::CommitAtHome() {
  if (!attempt_.has_value()) co_return false;
  co_return co_await attempt_->CommitAtHome();
}

Task<> GroupAttempt::CleanUp() {
  if (attempt_.has_value()) co_await attempt_->CleanUp();
}

Plan GroupAttempt::PlanFor(const Members& members) const {
  std::vector<PlannedCommit> commits;
  commits.reserve(members.size());
  for (const auto& member : members)
    commits.push_back({member->call.transaction.get(), &member->branch, member->call.id});
  return MakePlan(commits, *router_);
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
  // The leaders of older programs would let attempts wait for each other in a circle.
  if (suits_key_order || version_->in_force() < range::kRecoveryClusterVersion) {
    return {VoteOrder::Kind::kByKey, 0, "", false};
  }
  return {VoteOrder::Kind::kByRank, contention.rank, contention.contested, contention.reads_much};
}

void GroupAttempt::AnswerCommitted(const Members& members, const Voted& common) {
  const storage::v1::TxnVotes& votes = common.result.votes;
  const bool by_finisher = common.result.kind == AttemptResult::Kind::kAnswered;
  const uint64_t version = by_finisher ? votes.outcome().committed_at() : votes.version();
  std::vector<std::string> answers;
  if (by_finisher) {
    answers.assign(votes.outcome().answers().begin(), votes.outcome().answers().end());
  } else {
    answers = kv::EncodeAnswers(common.plan->outline, votes, version);
  }
  CHECK_EQ(answers.size(), members.size()) << "[T-95] each member has an answer";
  for (size_t i = 0; i < members.size(); ++i) {
    Voted voted;
    voted.next = Voted::Next::kAnswer;
    voted.answer = std::move(answers[i]);
    members[i]->committed_at = version + i;
    members[i]->voted.Set(std::move(voted));
  }
}

// A failure of one range says nothing about the members that have no key there, and its refusal may
// be meant for another member.
void GroupAttempt::AnswerFailed(const Members& members, const Voted& common) {
  using Kind = AttemptResult::Kind;
  const AttemptResult& whole = common.result;
  Voted bystander;
  bystander.plan = common.plan;
  bystander.order = common.order;
  bystander.took = common.took;
  bystander.result.kind = whole.kind == Kind::kConflict ? Kind::kConflict : Kind::kStale;
  bystander.result.maybe_committed = whole.maybe_committed;
  bystander.result.aborted = whole.aborted;
  bystander.result.contested = whole.contested;
  const bool is_for_all =
      whole.kind == Kind::kConflict || (whole.kind == Kind::kStale && whole.objections.empty());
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
    if (objection.votes.member() >= all.size()) continue;
    Voted& voted = all[objection.votes.member()];
    if (voted.result.kind != Kind::kAnswered) HearObjection(objection, &voted);
  }
  for (size_t i = 0; i < members.size(); ++i) members[i]->voted.Set(std::move(all[i]));
}

}  // namespace rasputin::server
