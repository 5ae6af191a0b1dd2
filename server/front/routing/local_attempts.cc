// Implements local_attempts.h.

#include "server/front/routing/local_attempts.h"

#include <glog/logging.h>

#include <memory>
#include <utility>

namespace rasputin::server {

void LocalAttempts::Attempt::Done(range::Response response) {
  sink->emplace_back(origin.attempt_id, std::move(response));
}

LocalAttempts::Attempt* LocalAttempts::Add(Instant now, ForwardKind kind) {
  const uint64_t id = ids_->Next();
  Attempt* attempt =
      attempts_.emplace(id, std::make_unique<Attempt>(&answers_)).first->second.get();
  attempt->origin.attempt_id = id;
  attempt->origin.phases.since = now;
  attempt->origin.phases.times.last =
      kind == ForwardKind::kRange ? range::Phase::kAdmission : range::Phase::kOther;
  return attempt;
}

std::unique_ptr<LocalAttempts::Attempt> LocalAttempts::Remove(uint64_t attempt_id) {
  const auto entry = attempts_.find(attempt_id);
  CHECK(entry != attempts_.end()) << "the store answered twice";
  std::unique_ptr<Attempt> attempt = std::move(entry->second);
  attempts_.erase(entry);
  if (const std::optional<Forwarded>& forwarded = attempt->origin.forwarded) {
    forwarded_.erase({forwarded->from.value(), forwarded->request.id});
  }
  return attempt;
}

const range::PhaseClock* LocalAttempts::PhasesOf(uint64_t attempt_id) const {
  const auto entry = attempts_.find(attempt_id);
  return entry == attempts_.end() ? nullptr : &entry->second->origin.phases;
}

const LocalAttempts::Origin* LocalAttempts::FindForwarded(StoreId from, uint64_t id) const {
  const auto entry = forwarded_.find({from.value(), id});
  return entry == forwarded_.end() ? nullptr : entry->second;
}

LocalAttempts::Ticket LocalAttempts::Submit(const ClockReading& now, uint64_t call_id,
                                            const RangeCall& call) {
  CHECK_NE(call_id, 0u);
  Attempt* attempt = Add(now.boot, call.kind);
  attempt->origin.call_id = call_id;
  Ticket ticket;
  ticket.attempt_id = attempt->origin.attempt_id;
  if (IsAnsweredLater(call.kind)) {
    handler_->AnswerLater(now, call.kind, call, attempt);
  } else if (call.kind != ForwardKind::kRange) {
    attempt->Done(handler_->Answer(now, call.kind, call, call.target));
  } else if (auto deferral = handler_->Defer(now, call)) {
    attempt->Done(*std::move(deferral));
  } else {
    ticket.admission_id = admission_->Submit(now, range::Request{call, call.deadline, attempt});
  }
  return ticket;
}

void LocalAttempts::SubmitForwarded(const ClockReading& now, StoreId from, Instant deadline,
                                    ForwardRequest&& request) {
  Attempt* attempt = Add(now.boot, request.kind);
  Forwarded& forwarded = attempt->origin.forwarded.emplace();
  forwarded.from = from;
  forwarded.deadline = deadline;
  forwarded.request = std::move(request);
  forwarded_[{from.value(), forwarded.request.id}] = &attempt->origin;
  const ForwardKind kind = forwarded.request.kind;
  const range::RangeRequest& payload = forwarded.request.payload;
  if (IsAnsweredLater(kind)) return handler_->AnswerLater(now, kind, payload, attempt);
  CHECK(kind == ForwardKind::kRange);
  range::Request local{payload, deadline, attempt};
  if (auto deferral = handler_->Defer(now, local)) return attempt->Done(*std::move(deferral));
  admission_->Submit(now, std::move(local));
}

}  // namespace rasputin::server
