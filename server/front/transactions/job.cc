// See job.h.

#include "server/front/transactions/job.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kv/txn/answer.h"
#include "range/types/formats.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/directory/meta_client.h"
#include "server/front/ports/wait_tally.h"

namespace rasputin::server {
namespace {

using range::Outcome;
using storage::v1::TxnVotes;
using Kind = AttemptResult::Kind;

// Attempts end this long before the deadline, or a tenth of the time if that is less. The home can
// then still abort the last one, and the client learns that nothing was executed.
constexpr Duration kAbortReserveMax = std::chrono::milliseconds(250);
// A job that was sent out of the queue so often, and still has not failed, keeps its place.
constexpr uint32_t kDoubtfulWaitsMax = 8;
constexpr uint32_t kPauseMsMax = 100;
// An attempt in key order holds its first lock while it asks all other ranges in turn. So it has
// at most so many parts, and is expected to take at most this share of an attempt's time.
constexpr size_t kPartsInKeyOrderMax = 8;
constexpr int kKeyOrderTimeDivisor = 40;

// The time decides, and the other bits tell the jobs of one millisecond apart. If two jobs had the
// same rank, they could wait for each other until their attempts end.
uint64_t RankOf(uint64_t clock_version, uint64_t ticket, StoreId store) {
  return std::max<uint64_t>(
      (clock_version >> 16 << 22) | (ticket % 1024 << 12) | (store.value() % 4096), 1);
}

RangeAnswer Conflict() {
  return RefusedAnswer(
      Outcome::kLocked,
      "other transactions held the keys until the deadline: try again; not executed");
}

RangeAnswer TooWide() {
  return RefusedAnswer(
      Outcome::kInvalidArgument,
      absl::StrCat(
          "the compared intervals fall into over ", kParticipantsMax,
          " pieces in ranges, or their bounds have over 3 MiB: compare shorter intervals"));
}

RangeAnswer AnswerOf(std::string encoded) {
  if (encoded.empty()) return RefusedAnswer(Outcome::kNotFound, kv::kGuardFailedMessage);
  RangeAnswer answer;
  answer.response.body = absl::Cord(std::move(encoded));
  return answer;
}

}  // namespace

void AdmitUnknown(RangeAnswer* answer) {
  range::Response& response = answer->response;
  // The home gives these three for the request as a whole.
  if (response.outcome == Outcome::kOk || response.outcome == Outcome::kSessionExpired ||
      response.message == kv::kGuardFailedMessage) {
    return;
  }
  response.outcome = Outcome::kOutcomeUnknown;
  response.message =
      "the transaction may or may not have been committed: read, or repeat it with its request id";
  answer->maybe_executed = true;
  answer->unreachable = false;
}

Job::Job(const FrontContext& context, Shared shared, uint64_t ticket, CommitCall call,
         bool maybe_executed)
    : FrontContext(context),
      resolver_(shared.resolver),
      numbers_(shared.numbers),
      queue_(shared.queue),
      ticket_(ticket),
      call_(std::move(call)),
      began_(now().boot),
      attempts_until_(call_.deadline - std::min((call_.deadline - began_) / 10, kAbortReserveMax)),
      rank_(RankOf(store_->ClockVersion(now()), ticket, self_)),
      shuns_queue_(call_.has_turn),
      maybe_executed_(maybe_executed) {}

Task<RangeAnswer> Job::Run() {
  RangeAnswer answer = co_await TryUntilAnswer();
  answered_ = true;
  answer.maybe_executed = false;
  if (maybe_executed_ || undecided_) AdmitUnknown(&answer);
  co_return answer;
}

Task<> Job::CleanUp() {
  co_await attempts_.Join();
  LeaveQueue();
}

void Job::CountWait(const ClockReading& now, WaitTally* tally) const {
  const char* waits_for = nullptr;
  if (queue_->IsWaiting(ticket_)) {
    waits_for = "earlier transactions of this node that write the same keys";
  } else if (conflicts_ > 0) {
    waits_for = "transactions that have locked the same keys";
  } else if (now.boot - began_ > options_->transactions.attempt_duration) {
    waits_for = "a range that did not answer its earlier attempts";
  }
  if (answered_ || waits_for == nullptr) return;
  tally->Add({admin::v1::WAITER_TRANSACTION, waits_for, 0, 0, now.boot - began_});
}

Task<RangeAnswer> Job::TryUntilAnswer() {
  while (now().boot < attempts_until_ && !abandoned_) {
    Next next = co_await TryOnce();
    if (auto* answer = std::get_if<RangeAnswer>(&next)) co_return std::move(*answer);
    if (auto* conclusion = std::get_if<Conclusion>(&next)) {
      co_return co_await Conclude(std::move(*conclusion));
    }
    if (std::get<Retry>(next) == Retry::kAfterPause) {
      const Duration pause = std::chrono::milliseconds(std::min(pauses_++, kPauseMsMax));
      co_await SleepUntil(std::min(now().boot + pause, call_.deadline));
    } else if (std::get<Retry>(next) == Retry::kAfterQueue) {
      co_await woken_.Wait(call_.deadline);
      doubts_ = !queue_->HasKeys(ticket_);
    }
  }
  co_return LastFailure();
}

// The plan holds copies of the values, so the long waits are left to the caller.
Task<Job::Next> Job::TryOnce() {
  Plan plan = MakePlan(*call_.transaction, {failed_, doubts_ || guard_failed_}, *router_);
  if (plan.state == Plan::State::kTooWide) co_return TooWide();
  if (plan.state == Plan::State::kNeedsRoute) co_return co_await FindRoute(plan.unrouted);
  if (plan.state == Plan::State::kFailedDivided) {
    failed_.reset();
    guard_failed_ = false;
    co_return Retry::kAtOnce;
  }
  if (plan.parts.empty()) {
    TxnVotes nothing;
    nothing.set_version(store_->ClockVersion(now()));
    co_return JudgeDone(plan, nothing);
  }
  if (plan.writes) {
    if (!TakeKeys()) co_return Retry::kAfterQueue;
  } else {
    const bool needs_locks =
        reads_much_ || differing_reads_ >= options_->transactions.lock_free_attempts;
    if (doubts_ || plan.parts.size() == 1 || !needs_locks) co_return co_await Read(std::move(plan));
    ++counters_->transactions.locked_reads;
  }
  co_return co_await Vote(std::make_shared<Plan>(std::move(plan)));
}

Task<Job::Next> Job::FindRoute(std::string key) {
  const auto found = co_await meta_->FindRange(key, attempts_until_);
  if (router_->Locate(key) != nullptr) co_return Retry::kAtOnce;
  if (IsNotExecuted(found.outcome())) NoteFailure(found);
  co_return Retry::kAfterPause;
}

bool Job::TakeKeys() {
  if (shuns_queue_ || queue_->HasKeys(ticket_)) return true;
  std::map<absl::string_view, const storage::v1::TxnComparison*> written;
  for (const auto* branch : {&call_.transaction->operations(), &call_.transaction->otherwise()}) {
    for (const auto& operation : *branch) {
      if (kv::Writes(operation)) written[operation.key()] = nullptr;
    }
  }
  for (const auto& comparison : call_.transaction->comparisons()) {
    const auto it = written.find(comparison.key());
    if (it != written.end() && !failed_.has_value() && waits_ < kDoubtfulWaitsMax) {
      it->second = &comparison;
    }
  }
  std::vector<KeyQueue::Wanted> keys;
  keys.reserve(written.size());
  for (const auto& [key, compared] : written) keys.push_back({std::string(key), compared});
  if (queue_->Enter(ticket_, std::move(keys), &woken_)) return true;
  ++waits_;
  ++counters_->transactions.queued;
  NoteFailure(Conflict());
  return false;
}

Instant Job::AttemptDeadline() const {
  return std::min(attempts_until_, now().boot + options_->transactions.attempt_duration);
}

Task<Job::Next> Job::Read(Plan plan) {
  if (!doubts_) ++counters_->transactions.lock_free_reads;
  AttemptResult result =
      co_await ReadWithoutLocks(*this, &plan, /*once=*/doubts_, AttemptDeadline());
  if (result.kind == Kind::kConflict) ++differing_reads_;
  co_return Judge(plan, std::move(result));
}

VoteOrder Job::OrderFor(const Plan& plan) const {
  // Without comparisons, a job has nothing to learn from an attempt that is bound to meet locks.
  const bool expects_locks =
      call_.transaction->comparisons().empty() && queue_->HoldsSharedKey(ticket_);
  if (!reads_much_ && !expects_locks && conflicts_ < options_->transactions.parallel_attempts)
    return {};
  const Duration time_in_turn = vote_time_ * static_cast<int64_t>(plan.parts.size() - 1);
  const bool suits_key_order =
      !lost_in_key_order_ && plan.parts.size() <= kPartsInKeyOrderMax &&
      time_in_turn <= options_->transactions.attempt_duration / kKeyOrderTimeDivisor;
  // The leaders of older programs would let attempts wait for each other in a circle.
  if (suits_key_order || version_->in_force() < range::kRecoveryClusterVersion) {
    return {VoteOrder::Kind::kByKey, 0, "", false};
  }
  return {VoteOrder::Kind::kByRank, rank_, contested_, reads_much_};
}

Task<Job::Next> Job::Vote(std::shared_ptr<Plan> plan) {
  if (plan->writes && call_.id.has_value()) {
    type::v1::RequestId* id = plan->outline.mutable_request_id();
    id->set_client_id(call_.id->client_id);
    id->set_sequence(call_.id->sequence);
    id->set_acked_below(call_.id->acked_below);
    id->set_issued_at_ms(call_.id->issued_at_ms);
  }
  CHECK(!undecided_) << "[T-17] the attempt before may still commit";
  CHECK(!plan->writes || shuns_queue_ || queue_->HasKeys(ticket_))
      << "jobs that write one key take turns";
  undecided_ = plan->writes;
  const VoteOrder order = OrderFor(*plan);
  const Instant began = now().boot;
  const Promise<AttemptResult> decided(scheduler_);
  attempts_.Spawn(RunAttempt(plan, order, decided));
  // A home that is asked to abort may take longer than the client waits.
  AttemptResult* const result = co_await decided.Peek(call_.deadline);
  if (result == nullptr) co_return LastFailure();
  if (order.kind == VoteOrder::Kind::kAtOnce) vote_time_ = now().boot - began;
  lost_in_key_order_ |= order.kind == VoteOrder::Kind::kByKey && result->kind == Kind::kConflict;
  contested_ = result->contested;
  undecided_ = false;
  maybe_executed_ |= result->maybe_committed;
  if (plan->writes) aborted_ = result->aborted;
  co_return Judge(*plan, std::move(*result));
}

// Whoever is woken here continues only when this task next waits. So the prepares of the next
// attempt or job follow the resolves into the same appends.
Task<> Job::RunAttempt(std::shared_ptr<Plan> plan, VoteOrder order,
                       Promise<AttemptResult> decided) {
  VotedAttempt attempt(*this, resolver_, numbers_, std::move(order));
  decided.Set(co_await attempt.Decide(plan.get(), AttemptDeadline()));
  plan.reset();  // The values are not needed for cleaning up, which may take long.
  const bool committed = co_await attempt.CommitAtHome();
  // The keys pass on while the last resolves are under way. But the next prepares would vote no for
  // a request that waits for the locks [T-14], so shared keys stay.
  if (committed && answered_ && attempts_.size() == 1 && !queue_->HoldsSharedKey(ticket_)) {
    LeaveQueue();
  }
  co_await attempt.CleanUp();
  if (shuns_queue_ && attempts_.size() == 1) LeaveQueue();
}

Job::Next Job::Judge(const Plan& plan, AttemptResult result) {
  // Only a request id keeps another attempt from executing the transaction twice.
  if (maybe_executed_ && !call_.id.has_value()) return LastFailure();
  switch (result.kind) {
    case Kind::kDone:
      return JudgeDone(plan, result.votes);
    case Kind::kAnswered:
      return AnswerOf(result.votes.outcome().answer());
    case Kind::kCannotAdd:
      return RefusedAnswer(Outcome::kFailedPrecondition, kv::kCannotAddMessage);
    case Kind::kRefused:
      return *std::move(result.failure);
    case Kind::kComparisonFailed:
      return JudgeFailedComparison(plan, result.votes);
    case Kind::kGuardFailed:
      guard_failed_ = true;
      return Retry::kAtOnce;
    case Kind::kTooLarge:
      if (!std::exchange(reads_much_, true) && plan.parts.size() > 1) return Retry::kAtOnce;
      return RefusedAnswer(Outcome::kInvalidArgument, kv::kTxnTooLargeMessage);
    case Kind::kConflict:
      ++conflicts_;
      queue_->NoteConflict(ticket_);
      NoteFailure(Conflict());
      doubts_ = plan.writes;
      return result.failure.has_value() ? Retry::kAfterPause : Retry::kAtOnce;
    case Kind::kUnavailable:
      NoteFailure(*std::move(result.failure));
      shuns_queue_ = true;
      queue_->Leave(ticket_);
      break;
    case Kind::kStale:
      break;
  }
  return Retry::kAfterPause;
}

Job::Next Job::JudgeDone(const Plan& plan, const TxnVotes& seen) {
  if (std::exchange(doubts_, false)) return Retry::kAtOnce;
  if (guard_failed_) return Conclusion();
  std::string answer = kv::EncodeAnswer(plan.outline, seen, seen.version());
  CHECK_EQ(plan.outline.otherwise(), failed_.has_value()) << "[T-28] the branch that was chosen";
  if (plan.writes) {
    committed_at_ = seen.version();
    return AnswerOf(std::move(answer));
  }
  return Conclusion{std::move(answer),
                    kv::EncodeRememberedAnswer(plan.outline, seen, seen.version())};
}

Job::Next Job::JudgeFailedComparison(const Plan& plan, const TxnVotes& votes) {
  doubts_ = guard_failed_ = reads_much_ = false;
  if (failed_.has_value()) {
    // The comparison that had failed holds again.
    failed_.reset();
    NoteFailure(Conflict());
    return Retry::kAfterPause;
  }
  const auto& otherwise = call_.transaction->otherwise();
  if (std::none_of(otherwise.begin(), otherwise.end(), kv::Writes)) {
    shuns_queue_ = true;
    if (attempts_.size() == 0) LeaveQueue();
  }
  if (!otherwise.empty()) {
    failed_ = plan.FailedComparison(votes);
    return Retry::kAtOnce;
  }
  storage::v1::TxnOutline outline;
  outline.set_otherwise(true);
  outline.set_failed_comparison(votes.failed_comparison());
  const std::string answer = kv::EncodeAnswer(outline, votes, votes.version());
  return Conclusion{answer, answer};
}

// A call that merely ran out of time says less than the failure before it.
void Job::NoteFailure(RangeAnswer failure) {
  const Outcome outcome = failure.response.outcome;
  if (outcome != Outcome::kOutcomeUnknown && outcome != Outcome::kDeadlineExceeded)
    failure_ = std::move(failure);
}

RangeAnswer Job::LastFailure() const {
  return failure_.value_or(RefusedAnswer(
      Outcome::kDeadlineExceeded,
      "not all ranges of the transaction answered before the deadline: try again; not executed"));
}

Task<RangeAnswer> Job::Conclude(Conclusion conclusion) {
  const std::string* home = HomeOf(*call_.transaction);
  if (home == nullptr || !call_.id.has_value()) co_return AnswerOf(std::move(conclusion.answer));
  storage::v1::Transaction body;
  body.mutable_remember()->set_home(*home);
  body.mutable_remember()->set_answer(conclusion.remembered);
  *body.mutable_remember()->mutable_aborted() = aborted_;
  RangeCall call =
      CallTo({*home, *home, ""}, kv::Operation::kCommit, body.SerializeAsString(), call_.deadline);
  call.id = call_.id;
  RangeAnswer stands = co_await dispatcher_->Send(std::move(call));
  if (!stands.ok() || stands.response.body != conclusion.remembered) co_return stands;
  co_return AnswerOf(std::move(conclusion.answer));
}

void Job::LeaveQueue() {
  KeyQueue::Committed committed;
  committed.version = committed_at_;
  if (committed_at_ != 0 && queue_->HasKeys(ticket_)) {
    const storage::v1::Transaction& transaction = *call_.transaction;
    for (const auto& operation : failed_ ? transaction.otherwise() : transaction.operations()) {
      if (kv::Writes(operation)) committed.writes[operation.key()] = &operation;
    }
  }
  queue_->Leave(ticket_, committed);
}

}  // namespace rasputin::server
