// See lock_waits.h.

#include "range/replica/lock_waits.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "range/replica/refusals.h"
#include "range/replica/stale_locks.h"
#include "rasputin/storage/v1/history.pb.h"

namespace rasputin::range {
namespace {

using consensus::Instant;
using kv::Operation;

constexpr consensus::Duration kDropRetryAfter = std::chrono::milliseconds(50);

bool AwaitsLocks(const kv::Command& command) {
  if (command.operation != Operation::kClose) return false;
  storage::v1::CloseCommand close;
  return close.ParseFromString(std::string(command.body)) && close.await_locks();
}

bool MayChangeLocks(kv::Operation operation) {
  return operation == kv::Operation::kPrepare || !kv::IsOfClients(operation);
}

}  // namespace

LockQueue& LockWaits::EnsureQueue() {
  if (queue_ == nullptr) {
    queue_ = std::make_unique<LockQueue>(&state_->scope(), state_->context->stale_locks,
                                         &state_->context->lock_waits);
  }
  return *queue_;
}

// Half of the time is left for the answer. Otherwise the sender could not know at its deadline that
// the request was not executed.
Instant LockWaits::DeadlineOf(const ClockReading& now, const Request& request) const {
  return now.boot +
         (std::min(request.deadline, now.boot + 2 * state_->context->lock_wait_max) - now.boot) / 2;
}

void LockWaits::Submit(const ClockReading& now, Request request, LockQueue::Proceed proceed,
                       std::vector<Answer>* answers) {
  CHECK(state_->Leads() && kv::IsWrite(request.operation)) << "[T-14] only leaders queue writes";
  const bool drop_waits =
      request.operation == Operation::kDropRange && state_->scope().locks != nullptr;
  if (drop_waits) drop_waits_until_ = now.boot + 10 * kDropRetryAfter;
  if (drop_waits || (request.operation == Operation::kPrepare && now.boot < drop_waits_until_)) {
    answers->push_back({request.completion, RefuseLocked(kDropRetryAfter)});
    return;
  }
  PendingRequest write;
  write.arrived = now.boot;
  write.waits_until = DeadlineOf(now, request);
  write.request = std::move(request);
  EnsureQueue().Submit(now.boot, std::move(write), proceed, answers);
}

void LockWaits::Add(Instant now, PendingRequest pending, std::vector<Answer>* answers) {
  EnsureQueue().Add(now, std::move(pending), answers);
}

bool LockWaits::WaitAfterApplying(const Proposal& proposal, const kv::Command& command,
                                  const kv::Outcome& outcome, std::vector<Answer>* answers) {
  const bool met_lock =
      outcome.code == kv::OutcomeCode::kLocked && kv::IsOfClients(command.operation);
  const bool awaits = outcome.code == kv::OutcomeCode::kOk &&
                      state_->scope().locks->HasWriteLocks() && AwaitsLocks(command);
  if (!met_lock && !awaits) return false;
  if (met_lock) ++state_->context->locks_met_when_applied;
  PendingRequest pending;
  pending.request.range = state_->range();
  pending.request.generation = Generation(command.generation);
  pending.request.operation = command.operation;
  pending.request.body = command.body;
  pending.request.id = command.session;
  pending.request.completion = proposal.completion;
  pending.arrived = proposal.arrived;
  pending.waits_until = proposal.until;
  if (awaits) {
    // The time in the log does not count, or a busy range with a slow log could never answer.
    pending.waits_until += state_->context->turn_began - proposal.arrived;
    pending.at = command.version;
  }
  EnsureQueue().Add(state_->context->turn_began, std::move(pending), answers);
  return true;
}

void LockWaits::OnApplied(Operation operation) {
  if (queue_ != nullptr && MayChangeLocks(operation)) queue_->OnChange();
}

void LockWaits::Tend(const ClockReading& now, LockQueue::Proceed proceed,
                     std::vector<Answer>* answers) {
  if (state_->scope().locks != nullptr && state_->Leads())
    state_->context->stale_locks->Watch(now.boot, state_->range());
  if (queue_ == nullptr) return;
  if (!state_->Leads()) return RefuseAll(state_->NotLeader(), answers);
  queue_->OnProgress(state_->group->core().term(), state_->applied());
  queue_->Run(now.boot, Generation(state_->descriptor.generation()), proceed, answers);
  if (queue_->idle()) queue_.reset();
}

void LockWaits::RefuseAll(const Response& refusal, std::vector<Answer>* answers) {
  if (queue_ != nullptr) queue_->RefuseAll(refusal, answers);
  queue_.reset();
}

}  // namespace rasputin::range
