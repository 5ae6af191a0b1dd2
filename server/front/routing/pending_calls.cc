// Implements pending_calls.h.

#include "server/front/routing/pending_calls.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

#include "api/route/full_key.h"
#include "api/text/reason.h"
#include "kv/pairs/fields.h"
#include "server/front/admission/admission.h"
#include "server/front/ports/wait_tally.h"

namespace rasputin::server {

using range::Outcome;
using range::Response;

namespace {

// A younger call is merely under way.
constexpr Duration kNoticeableWait = std::chrono::milliseconds(100);

admin::v1::Waiter WaiterOf(kv::Operation operation) {
  switch (operation) {
    case kv::Operation::kChanges:
      return admin::v1::WAITER_SUBSCRIPTION;
    case kv::Operation::kWatch:
    case kv::Operation::kKeyspaceChanges:
      return admin::v1::WAITER_WATCH;
    case kv::Operation::kTxnRead:
    case kv::Operation::kCommit:
    case kv::Operation::kPrepare:
    case kv::Operation::kCheck:
    case kv::Operation::kResolve:
    case kv::Operation::kEnd:
      return admin::v1::WAITER_TRANSACTION;
    default:
      return admin::v1::WAITER_REQUEST;
  }
}

const char* ObstacleOf(Outcome last_failure) {
  switch (last_failure) {
    case Outcome::kLocked:
      return "the lock of another transaction";
    case Outcome::kOverloaded:
      return "room at a store that is overloaded or has a full disk";
    case Outcome::kDeadlineExceeded:
      return "room at a busy keyspace";
    case Outcome::kClocksDiffer:
      return "the clock of the leader to catch up";
    case Outcome::kRangeMismatch:
      return "the end of a split or merge";
    default:
      return "a leader of the range";
  }
}

bool IsRead(const RangeCall& call) {
  const bool changes_range =
      call.kind == ForwardKind::kTransferLease || call.kind == ForwardKind::kChangeReplicas;
  return !changes_range && (call.kind != ForwardKind::kRange || !call.mutates);
}

}  // namespace

PendingCall* PendingCalls::Add(uint64_t id, RangeCall&& call, PendingCall::Done&& done,
                               api::Backoff backoff) {
  auto pending = std::make_unique<PendingCall>(id, std::move(call), std::move(done), backoff);
  const auto [entry, is_new] = calls_.emplace(id, std::move(pending));
  CHECK(is_new) << "two calls have the same id";
  return entry->second.get();
}

PendingCall* PendingCalls::Find(uint64_t id) const {
  const auto entry = calls_.find(id);
  return entry == calls_.end() ? nullptr : entry->second.get();
}

std::vector<PendingCall*> PendingCalls::List() const {
  std::vector<PendingCall*> calls;
  calls.reserve(due_.size());
  for (const auto& [at, id] : due_) calls.push_back(Find(id));
  return calls;
}

void PendingCalls::SetTimer(PendingCall* pending, Instant at) {
  if (pending->timer.has_value()) {
    if ((*pending->timer)->first == at) return;
    due_.erase(*pending->timer);
  }
  pending->timer = due_.insert(due_.end(), {at, pending->id});  // Most are the latest so far.
}

void PendingCalls::Hasten(PendingCall* pending, Instant at) {
  CHECK(pending->timer.has_value());
  SetTimer(pending, std::min(at, (*pending->timer)->first));
}

PendingCall* PendingCalls::TakeDue(const ClockReading& now) {
  if (due_.empty() || due_.begin()->first > now.boot) return nullptr;
  PendingCall* pending = Find(due_.begin()->second);
  CHECK(pending != nullptr) << "a timer has outlived its call";
  due_.erase(due_.begin());
  pending->timer.reset();
  return pending;
}

Instant PendingCalls::NextDeadline() const {
  CHECK_EQ(due_.size(), calls_.size()) << "a call without a timer might never end";
  if (!finished_.empty()) return Instant::min();
  return due_.empty() ? Instant::max() : due_.begin()->first;
}

bool PendingCalls::Park(PendingCall* pending, uint64_t more_requests) {
  CHECK(!pending->parked);
  Parked& parked = parked_[api::CollectionOf(pending->call.first_key)];
  const uint64_t bytes = pending->call.body.size();
  if (parked.requests >= parked_requests_max_ + more_requests ||
      (parked.requests > 0 && parked.bytes + bytes > parked_bytes_max_)) {
    return false;
  }
  ++parked.requests;
  parked.bytes += bytes;
  pending->parked = true;
  return true;
}

bool PendingCalls::ParkUnled(PendingCall* pending, uint64_t calls_max, uint64_t bytes_max) {
  CHECK(!pending->parked);
  const absl::Cord& body = pending->call.body;
  if (unled_.requests >= calls_max || unled_.bytes >= bytes_max) return false;
  const bool is_combined =
      pending->call.operation == kv::Operation::kBatch && body.StartsWith(kCombinedSetsMark);
  pending->unled_calls = is_combined ? std::max(kv::CountOperations(body).operations, 1u) : 1;
  unled_.requests += pending->unled_calls;
  unled_.bytes += body.size();
  pending->parked = true;
  return true;
}

bool PendingCalls::IsParkingFull(const RangeCall& call) const {
  const auto parked = parked_.find(api::CollectionOf(call.first_key));
  return parked != parked_.end() && parked->second.requests >= parked_requests_max_;
}

void PendingCalls::Unpark(PendingCall* pending) {
  if (!pending->parked) return;
  pending->parked = false;
  if (pending->unled_calls != 0) {
    unled_.requests -= std::exchange(pending->unled_calls, 0);
    unled_.bytes -= pending->call.body.size();
    return;
  }
  const auto parked = parked_.find(api::CollectionOf(pending->call.first_key));
  CHECK(parked != parked_.end());
  CHECK_GE(parked->second.bytes, pending->call.body.size());
  parked->second.bytes -= pending->call.body.size();
  if (--parked->second.requests == 0) parked_.erase(parked);
}

void PendingCalls::Finish(PendingCall* pending, Response response) {
  CHECK(!pending->is_queued) << "a queue would keep a call that has ended";
  Unpark(pending);
  Finished& finished = finished_.emplace_back();
  RangeAnswer& answer = finished.answer;
  answer.maybe_executed = pending->call.maybe_executed;
  answer.must_split = pending->must_split;
  answer.wrong_collection = pending->wrong_collection;
  answer.unreachable = pending->unreachable && response.outcome != Outcome::kOk;
  answer.fenced = pending->fenced;
  answer.range = pending->call.range;
  if (pending->call.wants_descriptor) answer.descriptor = std::move(pending->descriptor);
  const bool not_executed =
      IsNotExecuted(response.outcome) || response.outcome == Outcome::kOutcomeUnknown;
  if (answer.maybe_executed && not_executed && !answer.must_split && !answer.wrong_collection) {
    answer.unreachable = false;
    if (IsRead(pending->call)) {
      if (response.outcome == Outcome::kOutcomeUnknown) response.outcome = Outcome::kNotLeader;
    } else {
      response.outcome = Outcome::kOutcomeUnknown;
      response.message = "the request may or may not have been executed";
      response.reason = api::Reason::kNone;
    }
  }
  answer.response = std::move(response);
  finished.range_has_failed = !answer.ok() && pending->call.kind == ForwardKind::kRange;
  if (pending->timer.has_value()) due_.erase(*pending->timer);
  finished.pending = std::move(calls_.extract(pending->id).mapped());
}

bool PendingCalls::Deliver(const ClockReading& now,
                           absl::FunctionRef<void(const PendingCall&)> before) {
  if (finished_.empty()) return false;
  std::vector<Finished> finished = std::exchange(finished_, std::move(spare_finished_));
  for (Finished& one : finished) {
    if (one.range_has_failed && explain_ != nullptr) explain_(now, &one.answer);
    before(*one.pending);
    const PendingCall::Done done = std::move(one.pending->done);
    one.pending.reset();
    done(now, std::move(one.answer));
  }
  finished.clear();
  spare_finished_ = std::move(finished);
  return true;
}

void PendingCalls::CountWaits(const ClockReading& now, WaitTally* tally) const {
  size_t examined = 0;
  for (const auto& [at, id] : due_) {
    if (++examined > WaitTally::kExaminedMax) break;
    const PendingCall& pending = *Find(id);
    const RangeCall& call = pending.call;
    const Duration waited = now.boot - pending.began;
    if (call.kind != ForwardKind::kRange || waited < kNoticeableWait) continue;
    const admin::v1::Waiter waiter = WaiterOf(call.operation);
    const bool sent = pending.state == PendingCall::State::kSent;
    // A leader keeps the requests of streams on purpose, until it has news.
    if (sent && (waiter == admin::v1::WAITER_SUBSCRIPTION || waiter == admin::v1::WAITER_WATCH)) {
      continue;
    }
    const char* waits_for = "the answer of the range";
    if (pending.state == PendingCall::State::kLookingUp) {
      waits_for = "the directory to name a range";
    } else if (pending.last_failure.has_value()) {
      waits_for = ObstacleOf(pending.last_failure->outcome);
    }
    tally->Add({waiter, waits_for, api::CollectionOf(call.first_key), call.range.value(), waited});
  }
}

}  // namespace rasputin::server
