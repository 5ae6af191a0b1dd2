// See attempt.h.

#include "server/front/transactions/attempt.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "kv/locks/lock_rows.h"
#include "kv/txn/answer.h"

namespace rasputin::server {
namespace {

using range::Outcome;
using storage::v1::TxnOutcome;
using storage::v1::TxnVotes;
using Kind = AttemptResult::Kind;

// Sessions admit requests from ten minutes ago to one minute ahead. Attempts are dated back to
// about the middle, so that the coordinator's clock may be wrong in either direction.
constexpr uint64_t kDatedBackMs = 4 * 60 * 1000;
// If each range may use the whole size of the answer, this many with gets are asked at a time.
constexpr size_t kLargeReadsMax = 16;
// This outlasts a handover of the lease, but not an election.
constexpr Duration kLeaderSearchTime = std::chrono::milliseconds(50);

Kind KindOf(TxnVotes::Verdict verdict) {
  switch (verdict) {
    case TxnVotes::VERDICT_YES:
      return Kind::kDone;
    case TxnVotes::VERDICT_NO:
      return Kind::kConflict;
    case TxnVotes::VERDICT_COMPARISON_FAILED:
      return Kind::kComparisonFailed;
    case TxnVotes::VERDICT_GUARD_FAILED:
      return Kind::kGuardFailed;
    case TxnVotes::VERDICT_TOO_LARGE:
      return Kind::kTooLarge;
    case TxnVotes::VERDICT_CANNOT_ADD:
      return Kind::kCannotAdd;
    case TxnVotes::VERDICT_ANSWERED:
      return Kind::kAnswered;
    default:
      return Kind::kStale;
  }
}

Kind KindOf(Outcome failure) {
  if (failure == Outcome::kLocked) return Kind::kConflict;
  // The dispatcher has already repeated an overloaded call as often as is good.
  if (failure == Outcome::kOverloaded) return Kind::kRefused;
  return IsNotExecuted(failure) || failure == Outcome::kOutcomeUnknown ? Kind::kUnavailable
                                                                       : Kind::kRefused;
}

}  // namespace

AttemptResult InterpretAnswer(const Plan::Part& part, RangeAnswer answer) {
  AttemptResult result;
  result.range = answer.range;
  range::Response& response = answer.response;
  if (response.outcome == Outcome::kOk) {
    if (!result.votes.ParseFromString(std::string(response.body))) result.votes.Clear();
    result.kind = KindOf(result.votes.verdict());
    if (result.votes.verdict() != TxnVotes::VERDICT_CLOCKS_DIFFER) return result;
    response.outcome = Outcome::kClocksDiffer;
    response.message =
        "the clock of this node is minutes ahead of a range: set the clocks and try again; not "
        "executed";
  }
  result.kind = IsDivided(part.extent, answer) ? Kind::kStale : KindOf(response.outcome);
  if (result.kind == Kind::kUnavailable) result.lane = std::max<uint64_t>(answer.range.value(), 1);
  if (response.outcome == Outcome::kLocked) result.blocked = response.body;
  result.failure = std::move(answer);
  return result;
}

void CombineResults(AttemptResult one, AttemptResult* all) {
  if (one.kind == Kind::kDone && all->kind == Kind::kDone) {
    kv::JoinVotes(std::move(one.votes), &all->votes);
  } else if (one.kind > all->kind ||
             (one.kind == all->kind &&
              one.votes.failed_comparison() < all->votes.failed_comparison())) {
    *all = std::move(one);
  } else if (all->blocked.empty()) {
    all->blocked = std::move(one.blocked);
  }
}

Task<AttemptResult> VotedAttempt::Decide(Plan* plan, const AnswerWatch* watch, Instant deadline) {
  plan_ = plan;
  watch_ = watch;
  Begin();
  // All answers are awaited, because a prepare under way could take a lock that stays [T-12].
  while (true) {
    while (MayPrepareNext()) PrepareNext(deadline);
    if (prepares_.under_way() == 0) break;
    auto vote = co_await prepares_.Next();
    const auto [part, sent_at] = vote.subject;
    watch->on_answer(*part, vote.answer, scheduler_->now().boot - sent_at);
    CountVotes(*part, std::move(vote.answer));
  }
  if (sent_ < plan->parts.size()) has_no_ = true;  // The remaining ranges are never asked.
  result_.objections = std::move(objections_);
  TxnOutcome outcome;
  if (result_.kind == Kind::kDone) outcome = kv::OutcomeOfVotes(plan->outline, result_.votes);
  const uint64_t version = outcome.committed_at();
  if (result_.kind == Kind::kDone && version == 0) {
    result_.kind = Kind::kStale;
    has_no_ = true;
  }

  storage::v1::TxnResolve resolve;
  *resolve.mutable_attempt() = attempt_;
  resolve.set_home(plan->outline.keys(0));
  if (has_no_) {
    NoteOutcome(TxnOutcome());
  } else if (version == 0) {
    // All votes may be yes, and a lock resolver may have seen them. So only the primary can abort.
    ruling_ = co_await resolver_->ResolvePrimary(std::move(resolve), std::move(locked_));
    NoteOutcome(ruling_.stands);
  } else {
    CHECK_EQ(locked_.size(), static_cast<size_t>(plan->outline.keys_size()))
        << "[T-10] all participants have voted yes";
    if (!plan->outline.has_request_id()) outcome.clear_answer();
    *resolve.mutable_outcome() = std::move(outcome);
    commit_ = std::move(resolve);
    ++counters_->transactions.committed;
  }
  co_return std::move(result_);
}

Task<bool> VotedAttempt::CommitAtPrimary() {
  if (!commit_.has_value()) co_return false;
  ruling_ = co_await resolver_->ResolvePrimary(*std::move(commit_), std::move(locked_));
  co_return !ruling_.stands.unknown() && ruling_.stands.committed_at() != 0;
}

Task<> VotedAttempt::CleanUp() {
  if (has_no_) {
    co_await resolver_->Undo(attempt_, std::move(locked_));
  } else {
    co_await resolver_->ResolveOthers(std::move(ruling_));
  }
  numbers_->End(kv::IdOf(attempt_));
}

void VotedAttempt::Begin() {
  std::vector<Plan::Part>& parts = plan_->parts;
  const auto has_primary = [](const Plan::Part& part) { return part.has_primary; };
  CHECK_EQ(std::count_if(parts.begin(), parts.end(), has_primary), 1) << "[T-11]";
  CHECK_EQ(order_.kind == VoteOrder::Kind::kByRank, order_.rank != 0) << "[T-15]";
  const kv::AttemptId id = numbers_->Begin(plan_->outline.keys_size());
  const uint64_t clock_ms = store_->ClockVersion(scheduler_->now()) >> 16;
  attempt_.set_client_id(id.client_id);
  attempt_.set_first_sequence(id.first_sequence);
  attempt_.set_issued_at_ms(clock_ms > kDatedBackMs ? clock_ms - kDatedBackMs : 1);
  attempt_.set_coordinator_store(dispatcher_->self().value());
  attempt_.set_rank(order_.rank);
  if (order_.kind != VoteOrder::Kind::kAtOnce) ++counters_->transactions.ordered_attempts;
  const auto contested = std::find_if(parts.begin(), parts.end(), [this](const Plan::Part& part) {
    return part.extent.first_key == order_.contested;
  });
  if (contested != parts.end()) std::iter_swap(parts.begin(), contested);
  first_goes_alone_ = order_.kind == VoteOrder::Kind::kByKey || contested != parts.end();
}

bool VotedAttempt::MayPrepareNext() const {
  if (sent_ == plan_->parts.size() || result_.kind != Kind::kDone) return false;
  if (prepares_.under_way() == 0) return true;
  if (order_.kind == VoteOrder::Kind::kByKey || (first_goes_alone_ && sent_ == 1)) return false;
  // The last range learns exactly what is left, so an answer that is too large lacks a yes.
  return !order_.reads_much || (sent_ + 1 < plan_->parts.size() && reads_ < kLargeReadsMax);
}

void VotedAttempt::PrepareNext(Instant deadline) {
  Plan::Part* part = &plan_->parts[sent_++];
  if (order_.kind == VoteOrder::Kind::kByKey && sent_ > 1) {
    CHECK_EQ(prepares_.under_way(), 0u) << "[T-15] one range is asked after the other";
    CHECK(part[-1].extent.first_key < part->extent.first_key) << "[T-15] by ascending keys";
  }
  reads_ += part->has_gets ? 1 : 0;
  *part->body.mutable_attempt() = attempt_;
  part->body.set_home(plan_->outline.keys(0));
  if (part->has_primary) *part->body.mutable_outline() = plan_->outline;
  part->body.set_waits(order_.kind != VoteOrder::Kind::kAtOnce);
  part->body.set_holds_locks(part->body.waits() && (sent_ > 1 || !first_goes_alone_));
  if (order_.kind == VoteOrder::Kind::kByKey || order_.reads_much) {
    part->body.set_get_bytes_max(kv::kTxnGetBytesMax - get_bytes_);
  }
  RangeCall prepare = CallFor(*part, kv::Operation::kPrepare, scheduler_->now().boot, deadline);
  prepare.renames = plan_->renames;
  prepare.callers = plan_->callers;
  prepares_.Send(std::move(prepare), {part, scheduler_->now().boot});
}

void VotedAttempt::CountVotes(const Plan::Part& part, RangeAnswer answer) {
  const uint64_t answer_bytes = answer.response.body.size();
  const bool sent_before = answer.maybe_executed || answer.outcome() == Outcome::kDataLoss;
  AttemptResult one = InterpretAnswer(part, std::move(answer));
  if (one.votes.verdict() == TxnVotes::VERDICT_FORGOTTEN) ++counters_->transactions.votes_forgotten;
  if (one.kind == Kind::kAnswered) ++counters_->transactions.answers_repeated;
  if (one.kind == Kind::kConflict) one.contested = part.extent.first_key;
  reads_ -= part.has_gets ? 1 : 0;
  // A missing or forgotten vote is a no only if no prepare can have been executed.
  const bool lacks_vote = one.failure.has_value() || one.kind == Kind::kStale;
  if (one.kind == Kind::kDone || (lacks_vote && sent_before)) {
    NoteLocks(part, one.votes);
  } else {
    has_no_ = true;
  }
  // The last vote waits for no other. A yes whose values are dropped counts as missing [T-12].
  const bool is_last = sent_ == plan_->parts.size() && prepares_.under_way() == 0;
  const bool is_kept = one.kind != Kind::kDone || (is_last && result_.kind == Kind::kDone) ||
                       watch_->may_keep(answer_bytes);
  if (!is_kept) {
    one.kind = Kind::kNoMemory;
    TxnVotes().Swap(&one.votes);
  }
  for (TxnVotes& objection : *one.votes.mutable_objections()) {
    if (objection.verdict() != TxnVotes::VERDICT_NO) one.kind = Kind::kStale;  // It met no lock.
    objections_.push_back({std::move(objection), one.range});
  }
  if (one.kind != Kind::kDone && part.body.of_group()) {
    for (const auto& participant : part.body.participants())
      one.members.push_back(participant.member());
  }
  CombineResults(std::move(one), &result_);
  if (get_bytes_ > kv::kTxnGetBytesMax) result_.kind = std::max(result_.kind, Kind::kTooLarge);
}

void VotedAttempt::NoteLocks(const Plan::Part& part, const TxnVotes& votes) {
  auto row = votes.rows().begin();
  for (const auto& participant : part.body.participants()) {
    const uint32_t number = participant.number();
    locked_.push_back({participant.key(), plan_->outline.ends(static_cast<int>(number)), number});
    if (row == votes.rows().end() || row->participant() != number) continue;
    get_bytes_ += participant.gets() * row->value().size();
    ++row;
  }
}

void VotedAttempt::NoteOutcome(const TxnOutcome& stands) {
  CHECK(result_.kind != Kind::kDone) << "[T-10] only a decision to commit reports success";
  if (stands.committed_at() == 0 && !stands.unknown()) {
    ++counters_->transactions.aborted;
    result_.aborted = attempt_;
  } else if (plan_->writes && (!stands.answer().empty() || stands.answers_size() > 1)) {
    ++counters_->transactions.committed;
    result_.kind = Kind::kAnswered;
    *result_.votes.mutable_outcome() = stands;
  } else {
    ++counters_->transactions.unknown;
    result_.maybe_committed = plan_->writes;
  }
}

RangeCall CallTo(const KeyExtent& extent, kv::Operation operation, std::string body,
                 Instant deadline) {
  RangeCall call;
  call.operation = operation;
  call.body = absl::Cord(std::move(body));
  call.first_key = extent.first_key;
  call.last_key = extent.last_key;
  call.mutates = kv::IsWrite(operation);
  call.repeatable = true;
  call.wants_descriptor = !extent.end.empty();
  call.deadline = deadline;
  return call;
}

RangeCall CallFor(const Plan::Part& part, kv::Operation operation, Instant now, Instant deadline) {
  RangeCall call = CallTo(part.extent, operation, part.body.SerializeAsString(), deadline);
  call.seeks_leader_until = now + kLeaderSearchTime;
  return call;
}

bool IsDivided(const KeyExtent& extent, const RangeAnswer& answer) {
  return answer.must_split || (answer.response.outcome == Outcome::kFailedPrecondition &&
                               !extent.end.empty() && !extent.FitsInto(answer.descriptor));
}

}  // namespace rasputin::server
