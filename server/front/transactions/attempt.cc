// See attempt.h.

#include "server/front/transactions/attempt.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "kv/locks/lock_rows.h"
#include "kv/txn/answer.h"

namespace rasputin::server {
namespace {

using range::Outcome;
using storage::v1::TxnOutcome;
using storage::v1::TxnRow;
using storage::v1::TxnVotes;
using Kind = AttemptResult::Kind;

// Sessions admit requests from ten minutes ago to one minute ahead. Attempts are dated back to
// about the middle, so that the coordinator's clock may be wrong in either direction.
constexpr uint64_t kDatedBackMs = 4 * 60 * 1000;
// If each range may use the whole size of the answer, so many with gets are asked at a time.
constexpr size_t kLargeReadsMax = 16;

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

// Says what one range's answer means.
AttemptResult Interpret(const Plan::Part& part, RangeAnswer answer) {
  AttemptResult result;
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
  result.failure = std::move(answer);
  return result;
}

void Combine(AttemptResult one, AttemptResult* all) {
  if (one.kind == Kind::kDone && all->kind == Kind::kDone) {
    kv::JoinVotes(std::move(one.votes), &all->votes);
  } else if (one.kind > all->kind ||
             (one.kind == all->kind &&
              one.votes.failed_comparison() < all->votes.failed_comparison())) {
    *all = std::move(one);
  }
}

bool HasGets(const Plan::Part& part) {
  return std::any_of(part.body.participants().begin(), part.body.participants().end(),
                     [](const auto& participant) { return participant.gets() > 0; });
}

// Returns what each part has seen.
Task<std::vector<AttemptResult>> ReadParts(FrontContext context, const Plan* plan,
                                           Instant deadline) {
  ParallelCalls<size_t> reads(context);
  for (size_t i = 0; i < plan->parts.size(); ++i) {
    const Plan::Part& part = plan->parts[i];
    reads.Send(
        CallTo(part.extent, kv::Operation::kTxnRead, part.body.SerializeAsString(), deadline), i);
  }
  std::vector<AttemptResult> seen(plan->parts.size());
  while (reads.under_way() > 0) {
    auto read = co_await reads.Next();
    seen[read.subject] = Interpret(plan->parts[read.subject], std::move(read.answer));
  }
  co_return seen;
}

AttemptResult CombineAll(std::vector<AttemptResult> parts) {
  AttemptResult all;
  for (AttemptResult& one : parts) Combine(std::move(one), &all);
  return all;
}

// An absent key has no version that would show a change, and neither has a gap in an interval.
bool ShowsAbsence(const Plan& plan, const TxnRow& row) {
  return row.version() == 0 || !plan.outline.ends(static_cast<int>(row.participant())).empty();
}

uint64_t HighestVersionSeen(const Plan& plan, const std::vector<AttemptResult>& parts) {
  uint64_t version = 0;
  for (const AttemptResult& part : parts) {
    for (const TxnRow& row : part.votes.rows()) {
      version = std::max(version, ShowsAbsence(plan, row) ? part.votes.version() : row.version());
    }
  }
  return version;
}

bool IsUnchanged(const Plan& plan, const TxnVotes& first, const TxnVotes& second) {
  return std::equal(
      first.rows().begin(), first.rows().end(), second.rows().begin(), second.rows().end(),
      [&](const TxnRow& before, const TxnRow& after) {
        return before.version() == after.version() && before.expires() == after.expires() &&
               (!ShowsAbsence(plan, before) || second.removed_at() <= first.version());
      });
}

}  // namespace

Task<AttemptResult> VotedAttempt::Decide(Plan* plan, Instant deadline) {
  plan_ = plan;
  Begin();
  // All answers are awaited, because a prepare under way could take a lock that stays [T-12].
  while (true) {
    while (MayPrepareNext()) PrepareNext(deadline);
    if (prepares_.under_way() == 0) break;
    auto vote = co_await prepares_.Next();
    CountVotes(*vote.subject, std::move(vote.answer));
  }
  if (sent_ < plan->parts.size()) has_no_ = true;  // The remaining ranges are never asked.
  const uint64_t version = result_.kind == Kind::kDone ? kv::CommitVersionOf(result_.votes) : 0;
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
    // All votes may be yes, and a finisher may have seen them. So the home must agree to abort.
    ruling_ = co_await resolver_->ResolveHome(std::move(resolve), std::move(locked_));
    NoteOutcome(ruling_.stands);
  } else {
    CHECK_EQ(locked_.size(), static_cast<size_t>(plan->outline.keys_size()))
        << "[T-10] all participants have voted yes";
    resolve.mutable_outcome()->set_committed_at(version);
    if (plan->outline.has_request_id()) {
      resolve.mutable_outcome()->set_answer(
          kv::EncodeRememberedAnswer(plan->outline, result_.votes, version));
    }
    commit_ = std::move(resolve);
    ++counters_->transactions.committed;
  }
  co_return std::move(result_);
}

Task<bool> VotedAttempt::CommitAtHome() {
  if (!commit_.has_value()) co_return false;
  ruling_ = co_await resolver_->ResolveHome(*std::move(commit_), std::move(locked_));
  co_return !ruling_.stands.unknown();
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
  const auto has_home = [](const Plan::Part& part) { return part.has_home; };
  CHECK_EQ(std::count_if(parts.begin(), parts.end(), has_home), 1) << "[T-11]";
  CHECK_EQ(order_.kind == VoteOrder::Kind::kByRank, order_.rank != 0) << "[T-15]";
  const kv::AttemptId id = numbers_->Begin(plan_->outline.keys_size());
  const uint64_t clock_ms = store_->ClockVersion(now()) >> 16;
  attempt_.set_client_id(id.client_id);
  attempt_.set_first_sequence(id.first_sequence);
  attempt_.set_issued_at_ms(clock_ms > kDatedBackMs ? clock_ms - kDatedBackMs : 1);
  attempt_.set_coordinator_store(self_.value());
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
  reads_ += HasGets(*part) ? 1 : 0;
  *part->body.mutable_attempt() = attempt_;
  part->body.set_home(plan_->outline.keys(0));
  if (part->has_home) *part->body.mutable_outline() = plan_->outline;
  part->body.set_waits(order_.kind != VoteOrder::Kind::kAtOnce);
  part->body.set_holds_locks(part->body.waits() && (sent_ > 1 || !first_goes_alone_));
  if (order_.kind == VoteOrder::Kind::kByKey || order_.reads_much) {
    part->body.set_get_bytes_max(kv::kTxnGetBytesMax - get_bytes_);
  }
  prepares_.Send(
      CallTo(part->extent, kv::Operation::kPrepare, part->body.SerializeAsString(), deadline),
      part);
}

void VotedAttempt::CountVotes(const Plan::Part& part, RangeAnswer answer) {
  const bool sent_before = answer.maybe_executed || answer.outcome() == Outcome::kDataLoss;
  AttemptResult one = Interpret(part, std::move(answer));
  if (one.votes.verdict() == TxnVotes::VERDICT_FORGOTTEN) ++counters_->transactions.votes_forgotten;
  if (one.kind == Kind::kAnswered) ++counters_->transactions.answers_repeated;
  if (one.kind == Kind::kConflict) one.contested = part.extent.first_key;
  reads_ -= HasGets(part) ? 1 : 0;
  // A missing or forgotten vote is a no only if no prepare can have been executed.
  const bool lacks_vote = one.failure.has_value() || one.kind == Kind::kStale;
  if (one.kind == Kind::kDone || (lacks_vote && sent_before)) {
    NoteLocks(part, one.votes);
  } else {
    has_no_ = true;
  }
  Combine(std::move(one), &result_);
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
  } else if (plan_->writes && !stands.answer().empty()) {
    ++counters_->transactions.committed;
    result_.kind = Kind::kAnswered;
    *result_.votes.mutable_outcome() = stands;
  } else {
    ++counters_->transactions.unknown;
    result_.maybe_committed = plan_->writes;
  }
}

Task<AttemptResult> ReadWithoutLocks(FrontContext context, Plan* plan, bool once,
                                     Instant deadline) {
  CHECK(!plan->writes && !plan->parts.empty()) << "[T-16]";
  std::vector<AttemptResult> first = co_await ReadParts(context, plan, deadline);
  const auto has_failed = [](const AttemptResult& part) { return part.kind != Kind::kDone; };
  if (once || first.size() == 1 || std::any_of(first.begin(), first.end(), has_failed)) {
    co_return CombineAll(std::move(first));
  }
  const uint64_t version = HighestVersionSeen(*plan, first);
  for (Plan::Part& part : plan->parts) part.body.set_closed_at(version);
  std::vector<AttemptResult> second = co_await ReadParts(context, plan, deadline);
  for (size_t i = 0; i < second.size(); ++i) {
    if (second[i].kind == Kind::kDone && !IsUnchanged(*plan, first[i].votes, second[i].votes)) {
      second[i].kind = Kind::kConflict;
    }
  }
  AttemptResult result = CombineAll(std::move(second));
  if (result.kind == Kind::kDone) result.votes.set_version(version);
  co_return result;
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

bool IsDivided(const KeyExtent& extent, const RangeAnswer& answer) {
  return answer.must_split || (answer.response.outcome == Outcome::kFailedPrecondition &&
                               !extent.end.empty() && !extent.FitsInto(answer.descriptor));
}

}  // namespace rasputin::server
