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

Job::Job(const JobContext* context, uint64_t ticket, CommitCall call, bool maybe_executed,
         Dispatcher::Done done)
    : context_(*context),
      ticket_(ticket),
      call_(std::move(call)),
      done_(std::move(done)),
      shuns_queue_(call_.has_turn),
      maybe_executed_(maybe_executed) {}

void Job::Start(const ClockReading& now) {
  began_ = now.boot;
  rank_ = RankOf(context_.store->ClockVersion(now), ticket_, context_.dispatcher->self());
  attempts_until_ = call_.deadline - std::min((call_.deadline - now.boot) / 10, kAbortReserveMax);
  Next(now);
}

void Job::CountWait(const ClockReading& now, WaitTally* tally) const {
  const char* waits_for = nullptr;
  if (context_.queue->IsWaiting(ticket_)) {
    waits_for = "earlier transactions of this node that write the same keys";
  } else if (conflicts_ > 0) {
    waits_for = "transactions that have locked the same keys";
  } else if (now.boot - began_ > context_.options->attempt_duration) {
    waits_for = "a range that did not answer its earlier attempts";
  }
  if (done_ == nullptr || waits_for == nullptr) return;
  tally->Add({admin::v1::WAITER_TRANSACTION, waits_for, 0, 0, now.boot - began_});
}

void Job::Wake(const ClockReading& now, bool has_keys) {
  has_keys_ = has_keys;
  doubts_ = !has_keys;
  Next(now);
}

void Job::Next(const ClockReading& now) {
  if (done_ == nullptr) return;
  if (now.boot >= attempts_until_ || (call_.is_wanted != nullptr && !call_.is_wanted()))
    return GiveUp(now);
  Plan plan = MakePlan(*call_.transaction, {failed_, doubts_ || guard_failed_}, *context_.router);
  if (plan.state != Plan::State::kReady) return OnUnready(now, plan);
  if (plan.parts.empty()) {
    TxnVotes nothing;
    nothing.set_version(context_.store->ClockVersion(now));
    return OnDone(now, plan, nothing);
  }
  if (plan.writes) {
    if (TakeKeys()) Vote(now, std::move(plan));
    return;
  }
  const bool needs_locks = reads_much_ || differing_reads_ >= context_.options->lock_free_attempts;
  if (doubts_ || plan.parts.size() == 1 || !needs_locks) return Read(now, std::move(plan));
  ++context_.counters->locked_reads;
  Vote(now, std::move(plan));
}

void Job::NextAfterPause(const ClockReading& now) {
  const Duration pause = std::chrono::milliseconds(std::min(pauses_++, kPauseMsMax));
  context_.dispatcher->After(
      now, pause, [self = shared_from_this()](const ClockReading& when) { self->Next(when); });
}

void Job::OnUnready(const ClockReading& now, const Plan& plan) {
  if (plan.state == Plan::State::kTooWide) {
    return Answer(
        now,
        RefusedAnswer(
            Outcome::kInvalidArgument,
            absl::StrCat(
                "the compared intervals fall into over ", kParticipantsMax,
                " pieces in ranges, or their bounds have over 3 MiB: compare shorter intervals")));
  }
  if (plan.state == Plan::State::kFailedDivided) {
    failed_.reset();
    guard_failed_ = false;
    return Next(now);
  }
  auto on_found = [self = shared_from_this(), key = plan.unrouted](
                      const ClockReading& when, RangeAnswer answer, const range::RangeDescriptor&) {
    if (self->context_.router->Locate(key) != nullptr) return self->Next(when);
    if (IsNotExecuted(answer.response.outcome)) self->NoteFailure(std::move(answer));
    self->NextAfterPause(when);
  };
  context_.meta->FindRange(now, plan.unrouted, attempts_until_, std::move(on_found));
}

bool Job::TakeKeys() {
  if (has_keys_ || shuns_queue_) return true;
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
  has_keys_ = context_.queue->Enter(ticket_, std::move(keys));
  if (has_keys_) return true;
  ++waits_;
  ++context_.counters->queued;
  NoteFailure(Conflict());
  return false;
}

void Job::Read(const ClockReading& now, Plan plan) {
  if (!doubts_) ++context_.counters->lock_free_reads;
  const Instant deadline = std::min(attempts_until_, now.boot + context_.options->attempt_duration);
  auto on_read = [this, self = shared_from_this()](const ClockReading& when, const Plan& read,
                                                   AttemptResult result) {
    if (result.kind == Kind::kConflict) ++differing_reads_;
    OnResult(when, read, std::move(result));
  };
  ReadWithoutLocks(now, &context_, std::move(plan), /*once=*/doubts_, deadline, std::move(on_read));
}

VoteOrder Job::OrderFor(const Plan& plan) const {
  // Without comparisons, a job has nothing to learn from an attempt that is bound to meet locks.
  const bool expects_locks =
      call_.transaction->comparisons().empty() && context_.queue->HoldsSharedKey(ticket_);
  if (!reads_much_ && !expects_locks && conflicts_ < context_.options->parallel_attempts) return {};
  const Duration time_in_turn = vote_time_ * static_cast<int64_t>(plan.parts.size() - 1);
  const bool suits_key_order =
      !lost_in_key_order_ && plan.parts.size() <= kPartsInKeyOrderMax &&
      time_in_turn <= context_.options->attempt_duration / kKeyOrderTimeDivisor;
  // The leaders of older programs would let attempts wait for each other in a circle.
  if (suits_key_order || context_.cluster_version->in_force() < range::kRecoveryClusterVersion) {
    return {VoteOrder::Kind::kByKey, 0, "", false};
  }
  return {VoteOrder::Kind::kByRank, rank_, contested_, reads_much_};
}

void Job::Vote(const ClockReading& now, Plan plan) {
  if (plan.writes && call_.id.has_value()) {
    type::v1::RequestId* id = plan.outline.mutable_request_id();
    id->set_client_id(call_.id->client_id);
    id->set_sequence(call_.id->sequence);
    id->set_acked_below(call_.id->acked_below);
    id->set_issued_at_ms(call_.id->issued_at_ms);
  }
  CHECK(!undecided_) << "[T-17] the attempt before may still commit";
  CHECK(!plan.writes || has_keys_ || shuns_queue_) << "jobs that write one key take turns";
  undecided_ = plan.writes;
  ++unclean_attempts_;
  const VoteOrder order = OrderFor(plan);
  const Instant deadline = std::min(attempts_until_, now.boot + context_.options->attempt_duration);
  CommitByVotes(
      now, &context_, std::move(plan), order, deadline,
      [this, self = shared_from_this(), kind = order.kind, began = now.boot](
          const ClockReading& when, const Plan& voted, AttemptResult result) {
        if (kind == VoteOrder::Kind::kAtOnce) vote_time_ = when.boot - began;
        lost_in_key_order_ |= kind == VoteOrder::Kind::kByKey && result.kind == Kind::kConflict;
        contested_ = result.contested;
        undecided_ = false;
        maybe_executed_ |= result.maybe_committed;
        if (voted.writes) aborted_ = result.aborted;
        OnResult(when, voted, std::move(result));
      },
      [self = shared_from_this()] { self->ReleaseEarly(); },
      [this, self = shared_from_this()] {
        CHECK(unclean_attempts_ > 0) << "[T-12] an attempt is cleaned up once";
        --unclean_attempts_;
        Release();
      });
}

void Job::OnResult(const ClockReading& now, const Plan& plan, AttemptResult result) {
  if (done_ == nullptr) return;
  // Only a request id keeps another attempt from executing the transaction twice.
  if (maybe_executed_ && !call_.id.has_value()) return GiveUp(now);
  switch (result.kind) {
    case Kind::kDone:
      return OnDone(now, plan, result.votes);
    case Kind::kAnswered:
      return Answer(now, AnswerOf(result.votes.outcome().answer()));
    case Kind::kCannotAdd:
      return Answer(now, RefusedAnswer(Outcome::kFailedPrecondition, kv::kCannotAddMessage));
    case Kind::kRefused:
      return Answer(now, *std::move(result.failure));
    case Kind::kComparisonFailed:
      return OnComparisonFailed(now, plan, result.votes);
    case Kind::kGuardFailed:
      guard_failed_ = true;
      return Next(now);
    case Kind::kTooLarge:
      if (!std::exchange(reads_much_, true) && plan.parts.size() > 1) return Next(now);
      return Answer(now, RefusedAnswer(Outcome::kInvalidArgument, kv::kTxnTooLargeMessage));
    case Kind::kConflict:
      ++conflicts_;
      context_.queue->NoteConflict(ticket_);
      NoteFailure(Conflict());
      doubts_ = plan.writes;
      return result.failure.has_value() ? NextAfterPause(now) : Next(now);
    case Kind::kUnavailable:
      NoteFailure(*std::move(result.failure));
      shuns_queue_ = true;
      context_.queue->Leave(ticket_);
      return NextAfterPause(now);
    case Kind::kStale:
      return NextAfterPause(now);
  }
}

void Job::OnDone(const ClockReading& now, const Plan& plan, const TxnVotes& seen) {
  if (std::exchange(doubts_, false)) return Next(now);
  if (guard_failed_) return Conclude(now, "", "");
  std::string answer = kv::EncodeAnswer(plan.outline, seen, seen.version());
  CHECK_EQ(plan.outline.otherwise(), failed_.has_value()) << "[T-28] the branch that was chosen";
  if (plan.writes) {
    committed_at_ = seen.version();
    return Answer(now, AnswerOf(std::move(answer)));
  }
  Conclude(now, std::move(answer), kv::EncodeRememberedAnswer(plan.outline, seen, seen.version()));
}

void Job::OnComparisonFailed(const ClockReading& now, const Plan& plan, const TxnVotes& votes) {
  doubts_ = guard_failed_ = reads_much_ = false;
  if (failed_.has_value()) {
    // The comparison that had failed holds again.
    failed_.reset();
    NoteFailure(Conflict());
    return NextAfterPause(now);
  }
  const auto& otherwise = call_.transaction->otherwise();
  if (std::none_of(otherwise.begin(), otherwise.end(), kv::Writes)) {
    shuns_queue_ = true;
    Release();
  }
  if (!otherwise.empty()) {
    failed_ = plan.FailedComparison(votes);
    return Next(now);
  }
  storage::v1::TxnOutline outline;
  outline.set_otherwise(true);
  outline.set_failed_comparison(votes.failed_comparison());
  const std::string answer = kv::EncodeAnswer(outline, votes, votes.version());
  Conclude(now, answer, answer);
}

// A call that merely ran out of time says less than the failure before it.
void Job::NoteFailure(RangeAnswer failure) {
  const Outcome outcome = failure.response.outcome;
  if (outcome != Outcome::kOutcomeUnknown && outcome != Outcome::kDeadlineExceeded)
    failure_ = std::move(failure);
}

void Job::Conclude(const ClockReading& now, std::string answer, std::string remembered) {
  const std::string* home = HomeOf(*call_.transaction);
  if (home == nullptr || !call_.id.has_value()) return Answer(now, AnswerOf(std::move(answer)));
  storage::v1::Transaction body;
  body.mutable_remember()->set_home(*home);
  body.mutable_remember()->set_answer(remembered);
  *body.mutable_remember()->mutable_aborted() = aborted_;
  RangeCall call =
      CallTo({*home, *home, ""}, kv::Operation::kCommit, body.SerializeAsString(), call_.deadline);
  call.id = call_.id;
  auto on_home = [self = shared_from_this(), answer = std::move(answer),
                  remembered = std::move(remembered)](const ClockReading& when,
                                                      RangeAnswer stands) mutable {
    const bool is_ours =
        stands.response.outcome == Outcome::kOk && stands.response.body == remembered;
    self->Answer(when, is_ours ? AnswerOf(std::move(answer)) : std::move(stands));
  };
  context_.dispatcher->Send(now, std::move(call), std::move(on_home));
}

void Job::GiveUp(const ClockReading& now) {
  Answer(now,
         failure_.value_or(RefusedAnswer(Outcome::kDeadlineExceeded,
                                         "not all ranges of the transaction answered before the "
                                         "deadline: try again; not executed")));
}

void Job::Answer(const ClockReading& now, RangeAnswer answer) {
  if (done_ == nullptr) return;
  answer.maybe_executed = false;
  if (maybe_executed_ || undecided_) AdmitUnknown(&answer);
  const Dispatcher::Done done = std::exchange(done_, nullptr);
  Release();
  done(now, std::move(answer));
}

// The next job wakes after Dispatcher::Run, so its prepares follow the resolves into the same
// appends. They would vote no for a request that waits for the locks [T-14], so shared keys stay.
void Job::ReleaseEarly() {
  if (done_ != nullptr || unclean_attempts_ > 1 || context_.queue->HoldsSharedKey(ticket_)) return;
  LeaveQueue();
}

void Job::LeaveQueue() {
  KeyQueue::Committed committed;
  committed.version = committed_at_;
  if (committed_at_ != 0 && has_keys_) {
    const storage::v1::Transaction& transaction = *call_.transaction;
    for (const auto& operation : failed_ ? transaction.otherwise() : transaction.operations()) {
      if (kv::Writes(operation)) committed.writes[operation.key()] = &operation;
    }
  }
  if (done_ == nullptr) has_keys_ = false;
  context_.queue->Leave(ticket_, committed);
}

void Job::Release() {
  if (unclean_attempts_ > 0) return;
  if (done_ == nullptr || shuns_queue_) LeaveQueue();
  if (done_ == nullptr) context_.on_end(ticket_);
}

}  // namespace rasputin::server
