// See job.h.

#include "server/front/transactions/job.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/text/reason.h"
#include "kv/txn/answer.h"
#include "server/front/directory/meta_client.h"
#include "server/front/ports/wait_tally.h"
#include "server/front/transactions/key_reservations.h"
#include "server/front/transactions/reading.h"

namespace rasputin::server {
namespace {

using range::Outcome;
using storage::v1::TxnVotes;
using Kind = AttemptResult::Kind;

// Attempts end this long before the deadline, or a tenth of the time if that is less. The primary
// can then still abort the last one, and the client learns that nothing was executed.
constexpr Duration kAbortReserveMax = std::chrono::milliseconds(250);
// A job that was sent out of the queue so often, and still has not failed, keeps its place.
constexpr uint32_t kDoubtfulWaitsMax = 8;
constexpr uint32_t kPauseMsMax = 100;

// The time decides, and the other bits tell the jobs of one millisecond apart. If two jobs had the
// same rank, they could wait for each other until their attempts end.
uint64_t RankOf(uint64_t clock_version, uint64_t serial, StoreId store) {
  return std::max<uint64_t>(
      (clock_version >> 16 << 22) | (serial % 1024 << 12) | (store.value() % 4096), 1);
}

RangeAnswer Conflict() {
  return RefusedAnswer(
      Outcome::kLocked,
      "other transactions held the keys until the deadline: try again; not executed");
}

absl::Cord EncodePlace(const std::string& key) {
  storage::v1::TxnComparison place;
  place.set_key(key);
  return absl::Cord(place.SerializeAsString());
}

RangeAnswer TooWide() {
  return RefusedAnswer(
      Outcome::kInvalidArgument,
      absl::StrCat(
          "the compared intervals fall into over ", kParticipantsMax,
          " pieces in ranges, or their bounds have over 3 MiB: compare shorter intervals"));
}

RangeAnswer AnswerOf(std::string encoded) {
  constexpr api::Reason kEnded = api::Reason::kLeaseEnded;
  if (encoded.empty()) return RefusedAnswer(Outcome::kNotFound, api::PhraseOf(kEnded), kEnded);
  RangeAnswer answer;
  answer.response.body = absl::Cord(std::move(encoded));
  return answer;
}

}  // namespace

void AdmitUnknown(RangeAnswer* answer) {
  range::Response& response = answer->response;
  // The primary gives these three for the request as a whole.
  if (response.outcome == Outcome::kOk || response.outcome == Outcome::kSessionExpired ||
      response.reason == api::Reason::kLeaseEnded) {
    return;
  }
  Restate(
      Outcome::kOutcomeUnknown,
      "the transaction may or may not have been committed: read, or repeat it with its request id",
      &response);
  answer->maybe_executed = true;
  answer->unreachable = false;
}

Job::Job(const FrontOptions* options, StorePort* store, FrontCounters* counters,
         api::Router* router, Scheduler* scheduler, Dispatcher* dispatcher, MetaClient* meta,
         CommitGate* gate, CommitQueue* queue, uint64_t serial, CommitCall call,
         bool maybe_executed)
    : options_(options),
      store_(store),
      counters_(counters),
      router_(router),
      scheduler_(scheduler),
      dispatcher_(dispatcher),
      meta_(meta),
      gate_(gate),
      queue_(queue),
      call_(std::move(call)),
      began_(scheduler_->now().boot),
      attempts_until_(call_.deadline - std::min((call_.deadline - began_) / 10, kAbortReserveMax)),
      maybe_executed_(maybe_executed) {
  contention_.rank = RankOf(store_->ClockVersion(scheduler_->now()), serial, dispatcher->self());
}

Job::~Job() {
  if (ballot_ != nullptr) ballot_->is_withdrawn = true;
}

Task<RangeAnswer> Job::Run() {
  std::optional<RangeAnswer> answer;
  while (!answer.has_value() && scheduler_->now().boot < attempts_until_) {
    Next next = co_await TryOnce();
    if (auto* given = std::get_if<RangeAnswer>(&next)) {
      answer = std::move(*given);
    } else if (auto* conclusion = std::get_if<Conclusion>(&next)) {
      answer = co_await Conclude(std::move(*conclusion));
    } else if (std::get<Retry>(next) == Retry::kAfterPause) {
      const Duration pause = std::chrono::milliseconds(std::min(pauses_++, kPauseMsMax));
      co_await scheduler_->SleepUntil(std::min(scheduler_->now().boot + pause, call_.deadline));
    }
  }
  if (!answer.has_value()) answer = LastFailure();
  // The requests of a group do not say which of their keys are this job's.
  if (scheduler_->now().boot - began_ >= range::kPhasesReportedFrom)
    dispatcher_->Mark(marked_, ExtentOf(*call_.transaction).first_key);
  if (answer->outcome() == Outcome::kLocked && answer->response.body.empty())
    answer->response.body = blocked_;
  answer->maybe_executed = false;
  if (maybe_executed_) AdmitUnknown(&*answer);
  co_return *std::move(answer);
}

void Job::Mark(range::Phase phase) {
  if (std::exchange(marked_, phase) == phase) return;
  dispatcher_->Mark(phase, ExtentOf(*call_.transaction).first_key);
}

// Attempts that lose against locks are too short to be reported, but may be many.
void Job::MarkAttempts() {
  Mark(contention_.conflicts > 0 ? range::Phase::kLocks : range::Phase::kOther);
}

void Job::CountWait(const ClockReading& now, WaitTally* tally) const {
  const char* waits_for = nullptr;
  if (is_at_gate_) {
    waits_for = pass_->NeedsRangeThatIsDown() ? "a range that did not answer earlier attempts"
                                              : "room in a busy range, or memory for its values";
  } else if (ballot_ != nullptr && !ballot_->is_voting) {
    waits_for = "earlier transactions of this node that write the same keys";
  } else if (contention_.conflicts > 0) {
    waits_for = "transactions that have locked the same keys";
  } else if (now.boot - began_ > options_->transactions.attempt_duration) {
    waits_for = "a range that did not answer its earlier attempts";
  }
  if (waits_for == nullptr) return;
  tally->Add({admin::v1::WAITER_TRANSACTION, waits_for, 0, 0, now.boot - began_});
}

Task<Job::Next> Job::TryOnce() {
  branch_.comparisons_only = doubts_ || guard_failed_;
  const bool writes = Writes(*call_.transaction, branch_);
  const uint64_t value_bytes = pass_ == nullptr ? 0 : pass_->lacked_bytes();
  const bool is_new = writes && !has_voted_ && !call_.has_ticket;
  pass_ = gate_->PassFor(*call_.transaction, branch_, is_new);
  if (value_bytes > 0 || !gate_->TryAdmit(pass_.get())) {
    std::optional<RangeAnswer> refusal = co_await AwaitAdmission(value_bytes);
    if (refusal.has_value()) co_return *std::move(refusal);
  }
  if (!writes) {
    const PlannedCommit commit{call_.transaction.get(), &branch_};
    Plan plan = MakePlan(absl::MakeSpan(&commit, 1), *router_);
    if (plan.state != Plan::State::kReady) co_return co_await Mend(&plan);
    const bool needs_locks =
        contention_.reads_much || differing_reads_ >= options_->transactions.lock_free_attempts;
    if (doubts_ || plan.parts.size() <= 1 || !needs_locks) co_return co_await Read(std::move(plan));
    ++counters_->transactions.locked_reads;
  }
  std::optional<Voted> voted = co_await AwaitVotes();
  if (!voted.has_value()) co_return LastFailure();
  if (voted->plan != nullptr && voted->plan->state != Plan::State::kReady)
    co_return co_await Mend(voted->plan.get());
  co_return JudgeVotes(*std::move(voted));
}

Task<std::optional<RangeAnswer>> Job::AwaitAdmission(uint64_t value_bytes) {
  is_at_gate_ = true;
  Mark(pass_->NeedsRangeThatIsDown() ? range::Phase::kRouting : range::Phase::kAdmission);
  std::optional<RangeAnswer> refusal =
      co_await gate_->Admit(pass_.get(), call_.bytes, attempts_until_);
  if (!refusal.has_value() && value_bytes > 0)
    refusal = co_await gate_->Reserve(pass_.get(), value_bytes, contention_.rank, attempts_until_);
  is_at_gate_ = false;
  if (!refusal.has_value()) MarkAttempts();
  if (!refusal.has_value()) co_return std::nullopt;
  if (call_.was_turned_away != nullptr) *call_.was_turned_away = !has_voted_ && !maybe_executed_;
  if (refusal->outcome() == Outcome::kOverloaded) co_return refusal;
  NoteFailure(*std::move(refusal));
  co_return LastFailure();
}

Task<Job::Next> Job::Mend(const Plan* plan) {
  if (plan->state == Plan::State::kTooWide) co_return TooWide();
  if (plan->state == Plan::State::kFailedDivided) {
    branch_.failed.reset();
    guard_failed_ = false;
    co_return Retry::kAtOnce;
  }
  pass_->Vacate();
  const auto found = co_await meta_->FindRange(plan->unrouted, attempts_until_);
  if (router_->Locate(plan->unrouted) != nullptr) co_return Retry::kAtOnce;
  if (IsNotExecuted(found.outcome())) NoteFailure(found);
  co_return Retry::kAfterPause;
}

Task<Job::Next> Job::Read(Plan plan) {
  if (plan.parts.empty()) {
    TxnVotes nothing;
    nothing.set_version(store_->ClockVersion(scheduler_->now()));
    co_return JudgeDone(plan, nothing);
  }
  if (!doubts_) ++counters_->transactions.lock_free_reads;
  const Instant deadline =
      std::min(attempts_until_, scheduler_->now().boot + options_->transactions.attempt_duration);
  AnswerWatch watch;
  watch.on_answer = [this](const Plan::Part& part, const RangeAnswer& answer, Duration took) {
    gate_->OnAnswer(part.extent.first_key, answer, took);
  };
  watch.may_keep = [this](uint64_t bytes) { return pass_->Keep(bytes); };
  AttemptResult result;
  if (call_.interactive != nullptr) {
    result = co_await ReadInteractively(scheduler_, dispatcher_, &plan, &watch, call_.interactive,
                                        deadline);
  } else {
    result = co_await ReadWithoutLocks(scheduler_, dispatcher_, &plan, &watch, /*once=*/doubts_,
                                       deadline);
  }
  if (result.kind == Kind::kConflict) ++differing_reads_;
  co_return Judge(plan, std::move(result));
}

void Job::EnterQueue() {
  CHECK(ballot_ == nullptr) << "[T-17] the attempt before may still commit";
  ballot_ = std::make_shared<Ballot>(scheduler_, call_);
  ballot_->call.interactive = nullptr;
  ballot_->call.was_turned_away = nullptr;
  ballot_->branch = branch_;
  ballot_->pass = pass_;
  ballot_->until = attempts_until_;
  ballot_->contention = contention_;
  ballot_->lane = lane_;
  ballot_->goes_alone = goes_alone_;
  ballot_->may_doubt = doubtful_waits_ < kDoubtfulWaitsMax;
  ballot_->passes_reservations =
      deferred_since_ <= scheduler_->now().boot - KeyReservations::kDurationMax;
  has_queued_ = queue_->Enter(ballot_);
  if (!has_queued_) return;
  ++counters_->transactions.queued;
  Mark(range::Phase::kLocks);
  pass_->Vacate();
}

Task<std::optional<Voted>> Job::AwaitVotes() {
  EnterQueue();
  Voted* voted = co_await ballot_->voted.Peek(attempts_until_);
  ballot_->is_withdrawn = true;
  if (voted == nullptr && !ballot_->is_voting) {
    if (has_queued_) NoteFailure(Conflict());
    if (ballot_->queued_for != nullptr && blocked_.empty())
      NoteBlocked(EncodePlace(*ballot_->queued_for));
    co_return std::nullopt;
  }
  // A primary that is asked to abort may take longer than the client waits.
  if (voted == nullptr) voted = co_await ballot_->voted.Peek(call_.deadline);
  if (voted == nullptr) {
    dispatcher_->ReportUnderWay(scheduler_->now());
    maybe_executed_ |= Writes(*call_.transaction, branch_);
    co_return std::nullopt;
  }
  MarkAttempts();
  const std::shared_ptr<Ballot> answered = std::move(ballot_);
  co_return std::move(*voted);
}

Job::Next Job::JudgeVotes(Voted voted) {
  if (voted.next == Voted::Next::kAnswer) return AnswerOf(std::move(voted.answer));
  if (voted.next == Voted::Next::kDoubt) {
    ++doubtful_waits_;
    doubts_ = true;
    NoteFailure(Conflict());
    return Retry::kAtOnce;
  }
  const AttemptResult& result = voted.result;
  has_voted_ = true;
  if (voted.order == VoteOrder::Kind::kAtOnce) contention_.vote_time = voted.took;
  contention_.lost_in_key_order |=
      voted.order == VoteOrder::Kind::kByKey && result.kind == Kind::kConflict;
  contention_.contested = result.contested;
  if (result.lane != 0) lane_ = result.lane;
  // Newcomers must not join a job that is about to wait for a lock which they may not need.
  if (result.kind == Kind::kConflict && result.range.IsSet()) lane_ = result.range.value();
  if (result.kind == Kind::kStale)
    deferred_since_ = std::min(deferred_since_, scheduler_->now().boot);
  maybe_executed_ |= result.maybe_committed;
  if (voted.plan != nullptr && voted.plan->writes) aborted_ = result.aborted;
  if (voted.next == Voted::Next::kJudge) return Judge(*voted.plan, std::move(voted.result));
  if (maybe_executed_ && !call_.id.has_value()) return LastFailure();
  goes_alone_ |= voted.next == Voted::Next::kAlone;
  return Retry::kAtOnce;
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
      if (!std::exchange(contention_.reads_much, true) && plan.parts.size() > 1)
        return Retry::kAtOnce;
      return RefusedAnswer(Outcome::kInvalidArgument, kv::kTxnTooLargeMessage);
    case Kind::kConflict:
      ++contention_.conflicts;
      MarkAttempts();
      NoteBlocked(result.blocked);
      NoteFailure(Conflict());
      // In a group, the conflict has most likely been another member's.
      doubts_ = plan.writes && plan.outline.members().empty();
      return result.failure.has_value() ? Retry::kAfterPause : Retry::kAtOnce;
    case Kind::kUnavailable:
      // Only the client's next call looks the names up again.
      if (result.failure->fenced) return *std::move(result.failure);
      NoteFailure(*std::move(result.failure));
      break;
    case Kind::kNoMemory:
      return Retry::kAtOnce;
    case Kind::kStale:
      break;
  }
  return Retry::kAfterPause;
}

Job::Next Job::JudgeDone(const Plan& plan, const TxnVotes& seen) {
  if (std::exchange(doubts_, false)) return Retry::kAtOnce;
  if (guard_failed_) return Conclusion();
  std::string answer = kv::EncodeAnswer(plan.outline, seen, seen.version());
  CHECK_EQ(plan.outline.otherwise(), branch_.failed.has_value())
      << "[T-28] the branch that was chosen";
  if (plan.writes || !call_.id.has_value()) return AnswerOf(std::move(answer));
  return Conclusion{std::move(answer),
                    kv::EncodeRememberedAnswer(plan.outline, seen, seen.version())};
}

Job::Next Job::JudgeFailedComparison(const Plan& plan, const TxnVotes& votes) {
  doubts_ = guard_failed_ = contention_.reads_much = false;
  if (branch_.failed.has_value()) {
    // The comparison that had failed holds again.
    branch_.failed.reset();
    NoteFailure(Conflict());
    return Retry::kAfterPause;
  }
  if (!call_.transaction->otherwise().empty()) {
    branch_.failed = plan.FailedComparison(votes);
    return Retry::kAtOnce;
  }
  storage::v1::TxnOutline outline;
  outline.set_otherwise(true);
  outline.set_failed_comparison(votes.failed_comparison());
  const std::string answer = kv::EncodeAnswer(outline, votes, votes.version());
  return Conclusion{answer, answer};
}

// A call that merely ran out of time says less than the failure before it, unless it knows why.
void Job::NoteFailure(RangeAnswer failure) {
  const Outcome outcome = failure.response.outcome;
  if (outcome != Outcome::kOutcomeUnknown && outcome != Outcome::kDeadlineExceeded) {
    failure_ = std::move(failure);
  } else if (failure.response.reason == api::Reason::kNoMajority) {
    failure_ = LastFailure();
    if (failure_->outcome() == Outcome::kLocked) return;
    Restate(failure_->outcome(), "", &failure.response);
    failure_->response.message = std::move(failure.response.message);
  }
}

void Job::NoteBlocked(const absl::Cord& blocked) {
  const storage::v1::Transaction& transaction = *call_.transaction;
  if (FindBlockedPlace(transaction, transaction.comparisons_size(), blocked).has_value())
    blocked_ = blocked;
}

RangeAnswer Job::LastFailure() const {
  return failure_.value_or(RefusedAnswer(
      Outcome::kDeadlineExceeded,
      "not all ranges of the transaction answered before the deadline: try again; not executed"));
}

Task<RangeAnswer> Job::Conclude(Conclusion conclusion) {
  const std::string* primary = PrimaryOf(*call_.transaction);
  if (primary == nullptr || !call_.id.has_value()) co_return AnswerOf(std::move(conclusion.answer));
  storage::v1::Transaction body;
  body.set_fingerprint(call_.transaction->fingerprint());
  body.mutable_remember()->set_home(*primary);
  body.mutable_remember()->set_answer(conclusion.remembered);
  *body.mutable_remember()->mutable_aborted() = aborted_;
  RangeCall call = CallTo({*primary, *primary, ""}, kv::Operation::kCommit,
                          body.SerializeAsString(), call_.deadline);
  call.id = call_.id;
  RangeAnswer stands = co_await dispatcher_->Send(std::move(call));
  if (!stands.ok() || stands.response.body != conclusion.remembered) co_return stands;
  co_return AnswerOf(std::move(conclusion.answer));
}

}  // namespace rasputin::server
