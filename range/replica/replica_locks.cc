// See replica.h: how requests enter and leave the LockQueue [T-14].

#include <chrono>
#include <memory>
#include <string>
#include <utility>

#include "range/replica/lock_queue.h"
#include "range/replica/refusals.h"
#include "range/replica/replica.h"
#include "range/replica/stale_locks.h"
#include "rasputin/storage/v1/history.pb.h"

namespace rasputin::range {
namespace {

using kv::Operation;

constexpr consensus::Duration kDropRetryAfter = std::chrono::milliseconds(50);

bool AwaitsLocks(const kv::Command& command) {
  if (command.operation != Operation::kClose) return false;
  storage::v1::CloseCommand close;
  return close.ParseFromString(std::string(command.body)) && close.await_locks();
}

}  // namespace

LockQueue& Replica::EnsureLockQueue() {
  if (lock_queue_ == nullptr) {
    lock_queue_ =
        std::make_unique<LockQueue>(&scope(), context_->stale_locks, &context_->lock_waits);
  }
  return *lock_queue_;
}

void Replica::EndLockQueue(const Response& refusal, std::vector<Answer>* answers) {
  if (lock_queue_ != nullptr) lock_queue_->RefuseAll(refusal, answers);
  lock_queue_.reset();
}

void Replica::SubmitAmongLocks(const ClockReading& now, Request request,
                               std::vector<Answer>* answers) {
  const bool drop_waits = request.operation == Operation::kDropRange && scope().locks != nullptr;
  if (drop_waits) drop_waits_until_ = now.boot + 10 * kDropRetryAfter;
  if (drop_waits || (request.operation == Operation::kPrepare && now.boot < drop_waits_until_)) {
    answers->push_back({request.completion, RefuseLocked(kDropRetryAfter)});
    return;
  }
  PendingRequest write;
  write.arrived = now.boot;
  write.waits_until = WaitDeadline(now, request);
  write.request = std::move(request);
  const auto proceed = [&](PendingRequest next) { return Proceed(now, std::move(next), answers); };
  EnsureLockQueue().Submit(now.boot, std::move(write), proceed, answers);
}

std::optional<consensus::LogPosition> Replica::Proceed(const ClockReading& now,
                                                       PendingRequest pending,
                                                       std::vector<Answer>* answers) {
  const Request& request = pending.request;
  if (request.generation.value() != descriptor_.generation()) {
    answers->push_back({request.completion, Mismatch()});
  } else if (!kv::IsWrite(request.operation)) {
    reads_.push_back(std::move(pending));
  } else if (request.operation == Operation::kClose && pending.has_waited) {
    Response closed;
    closed.body = data_.window().Describe(scope().floor);
    answers->push_back({request.completion, std::move(closed)});
  } else if (auto refusal = Propose(now, request, pending.arrived, pending.waits_until, answers)) {
    answers->push_back({request.completion, *std::move(refusal)});
  } else {
    return consensus::LogPosition{waiters_.back().term, waiters_.back().index};
  }
  return std::nullopt;
}

bool Replica::WaitAfterApplying(const Waiter& waiter, const kv::Command& command,
                                const kv::Outcome& outcome, std::vector<Answer>* answers) {
  const bool met_lock =
      outcome.code == kv::OutcomeCode::kLocked && kv::IsOfClients(command.operation);
  const bool awaits = outcome.code == kv::OutcomeCode::kOk && scope().locks->HasWriteLocks() &&
                      AwaitsLocks(command);
  if (!met_lock && !awaits) return false;
  if (met_lock) ++context_->locks_met_when_applied;
  PendingRequest pending;
  pending.request.range = range();
  pending.request.generation = Generation(command.generation);
  pending.request.operation = command.operation;
  pending.request.body = command.body;
  pending.request.id = command.session;
  pending.request.completion = waiter.completion;
  pending.arrived = waiter.arrived;
  pending.waits_until = waiter.until;
  if (awaits) {
    // The time in the log does not count, or a busy range with a slow log could never answer.
    pending.waits_until += context_->turn_began - waiter.arrived;
    pending.at = command.version;
  }
  EnsureLockQueue().Add(context_->turn_began, std::move(pending), answers);
  return true;
}

void Replica::TendLocks(const ClockReading& now, std::vector<Answer>* answers) {
  if (scope().locks != nullptr && Leads()) context_->stale_locks->Watch(now.boot, range());
  if (lock_queue_ == nullptr) return;
  if (!Leads()) return EndLockQueue(NotLeader(), answers);
  const auto proceed = [&](PendingRequest next) { return Proceed(now, std::move(next), answers); };
  lock_queue_->OnProgress(group_->core().term(), applied());
  lock_queue_->Run(now.boot, Generation(descriptor_.generation()), proceed, answers);
  if (lock_queue_->idle()) lock_queue_.reset();
}

consensus::Instant Replica::LocksDue() const {
  return lock_queue_ == nullptr ? consensus::Instant::max() : lock_queue_->due();
}

uint64_t Replica::RequestsAwaitingLocks() const {
  return lock_queue_ == nullptr ? 0 : lock_queue_->size();
}

VersionSummary Replica::SummarizeVersions() const {
  VersionSummary summary = data_.Summarize();
  summary.waiting_requests = RequestsAwaitingLocks();
  return summary;
}

}  // namespace rasputin::range
