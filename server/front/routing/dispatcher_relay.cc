// The receiving side of the dispatcher; see dispatcher.h. It submits what other front ends forward,
// relays it if another store leads, and handles replies and broken connections.
//
// A reply travels back along the path of its request. Only the origin retries, never a relay,
// because the origin alone knows all earlier attempts.

#include <glog/logging.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "client/route/retry_policy.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/routing/dispatcher_internal.h"

namespace rasputin::server {

using range::Outcome;
using range::Response;

namespace {

// This caps the time that another node may claim to have left.
constexpr Duration kTimeLeftMax = std::chrono::hours(24);

}  // namespace

void Dispatcher::OnForward(const ClockReading& now, StoreId from, ForwardRequest request) {
  const bool is_answered_later = IsAnsweredLater(request.kind);
  const bool for_other = request.target.IsSet() && request.target != self_;
  if (request.kind != ForwardKind::kRange && (!is_answered_later || for_other)) {
    return OnStoreRequest(now, from, std::move(request));
  }
  LocalAttempt* attempt = NewLocalAttempt();
  attempt->from = from;
  attempt->deadline = now.boot + std::min(request.time_left, kTimeLeftMax);
  if (is_answered_later) {
    attempt->forwarded = std::move(request);
    return handler_->AnswerLater(now, attempt->forwarded->kind, attempt->forwarded->payload,
                                 attempt);
  }
  range::Request local{request.payload, attempt->deadline, attempt};
  attempt->forwarded = std::move(request);
  if (auto deferral = handler_->Defer(now, local)) return attempt->Done(*std::move(deferral));
  admission_->Submit(now, std::move(local));
}

void Dispatcher::OnStoreRequest(const ClockReading& now, StoreId from, ForwardRequest request) {
  const Instant deadline = now.boot + std::min(request.time_left, kTimeLeftMax);
  ForwardReply reply;
  reply.id = request.id;
  const bool transfers_lease = request.kind == ForwardKind::kTransferLease;
  if (!transfers_lease && request.target.IsSet() && request.target != self_) {
    reply.response = Unreachable(request.target);
    reply.response.leader_store = request.target;
  } else {
    reply.response = handler_->Answer(now, request.kind, request.payload, request.target);
  }
  const StoreId hint = reply.response.leader_store;
  const bool may_relay = reply.response.outcome == Outcome::kNotLeader && hint.IsSet() &&
                         hint != self_ && hint != from && request.hops < client::kHopsMax;
  if (may_relay && Relay(now, from, hint, deadline, std::move(request))) return;
  ports_.peers->Reply(from, std::move(reply));
}

bool Dispatcher::Relay(const ClockReading& now, StoreId from, StoreId to, Instant deadline,
                       ForwardRequest request) {
  ProbeIfDue(now, to);
  if (!reach_.Answers(to)) return false;
  RemoteAttempt remote;
  remote.peer = to;
  remote.relay_from = from;
  remote.relay_id = request.id;
  remote.expires_at = deadline;
  request.id = next_id_++;
  request.time_left = deadline - now.boot;
  ++request.hops;
  const uint64_t id = request.id;
  remote_attempts_[id] = remote;
  due_.insert({deadline, id});
  if (ports_.peers->Forward(to, std::move(request))) return true;
  remote_attempts_.erase(id);
  due_.erase({deadline, id});
  reach_.OnSilent(now.boot, to);
  return false;
}

void Dispatcher::OnLocalAnswer(const ClockReading& now, uint64_t attempt_id, Response response) {
  const auto it = local_attempts_.find(attempt_id);
  CHECK(it != local_attempts_.end()) << "the store answered twice";
  const std::unique_ptr<LocalAttempt> attempt = std::move(it->second);
  local_attempts_.erase(it);
  if (attempt->forwarded.has_value()) {
    return OnForwardedAnswer(now, attempt.get(), std::move(response));
  }
  PendingCall* pending = Find(attempt->call_id);
  if (pending == nullptr || pending->attempt_id != attempt_id) return;
  OnAnswer(now, pending, self_, std::move(response));
}

void Dispatcher::OnForwardedAnswer(const ClockReading& now, LocalAttempt* attempt,
                                   Response response) {
  ForwardRequest request = *std::move(attempt->forwarded);
  const StoreId from = attempt->from;
  const StoreId hint = response.leader_store;
  const Instant deadline = attempt->deadline;
  const bool must_stop = hint == from || request.hops >= client::kHopsMax;
  const bool may_relay = request.kind == ForwardKind::kRange &&
                         response.outcome == Outcome::kNotLeader && hint.IsSet() && hint != self_ &&
                         !must_stop && now.boot < deadline;
  // Relay gets a copy, because the request is needed below if that fails. The body is shared.
  if (may_relay && Relay(now, from, hint, deadline, request)) return;
  ForwardReply reply;
  reply.id = request.id;
  if (response.outcome == Outcome::kRangeMismatch) AddKnownRange(request, &response);
  reply.response = std::move(response);
  ports_.peers->Reply(from, std::move(reply));
}

void Dispatcher::AddKnownRange(const ForwardRequest& request, Response* response) const {
  const range::RangeDescriptor* known = router_->Locate(request.payload.first_key);
  const bool is_new =
      known != nullptr && (known->range_id() != request.payload.range.value() ||
                           known->generation() > request.payload.generation.value());
  if (!is_new) return;
  for (const auto& descriptor : response->descriptors) {
    if (descriptor.range_id() == known->range_id()) return;
  }
  response->descriptors.push_back(*known);
}

void Dispatcher::OnForwardReply(const ClockReading& now, StoreId from, ForwardReply reply) {
  const auto it = remote_attempts_.find(reply.id);
  // The attempt may have been given up meanwhile.
  if (it == remote_attempts_.end() || it->second.peer != from) return;
  const RemoteAttempt remote = it->second;
  remote_attempts_.erase(it);
  reach_.OnAnswer(now.boot, from);
  if (remote.call_id == 0) {
    due_.erase({remote.expires_at, reply.id});
    if (!remote.relay_from.IsSet()) return;  // It was a probe.
    // Name the leader, so that the origin goes straight there next time.
    if (reply.response.outcome == Outcome::kOk) reply.response.leader_store = from;
    reply.id = remote.relay_id;
    ports_.peers->Reply(remote.relay_from, std::move(reply));
    return;
  }
  PendingCall* pending = Find(remote.call_id);
  if (pending == nullptr || pending->attempt_id != reply.id) return;
  OnAnswer(now, pending, from, std::move(reply.response));
}

// A machine that is lost breaks no connection, so an attempt may still wait for the old leader.
// After a handover that leader does answer, and it gets a tenth of the usual time to do so.
void Dispatcher::WakeNewlyLed(const ClockReading& now) {
  const std::set<RangeId> ranges = std::exchange(newly_led_, {});
  if (stopping_) return;
  for (const auto& [at, id] : std::vector(due_.begin(), due_.end())) {
    PendingCall* pending = Find(id);
    if (pending == nullptr || pending->call.kind != ForwardKind::kRange) continue;
    if (ranges.count(pending->call.range) == 0) continue;
    if (pending->state == PendingCall::State::kBackingOff && pending->last_failure.has_value()) {
      const Outcome failure = pending->last_failure->outcome;
      if (failure != Outcome::kNotLeader && failure != Outcome::kOutcomeUnknown) continue;
      SetTimer(pending, std::min(at, now.boot));
    } else if (pending->state == PendingCall::State::kSent && pending->next_hop != self_ &&
               pending->call.repeatable) {
      // Giving an attempt up loses its answer, so another one must have a better chance.
      if (pending->destination.value() == router_->Leader(pending->call.range.value())) continue;
      const Duration patience = options_.attempt_wait / 10;
      const Instant repeat_at =
          std::max(now.boot, pending->sent_at + patience + pending->call.extra_wait);
      if (repeat_at + patience > pending->call.deadline) continue;
      pending->outdated_attempt = pending->attempt_id;
      SetTimer(pending, std::min(at, repeat_at));
    }
    pending->backoff = client::Backoff(options_.retry, options_.seed ^ id);
  }
}

// A call that still waited for its next attempt would be cut off by the client port, which cannot
// know that it was not executed.
void Dispatcher::StopRepeating(const ClockReading& now) {
  stopping_ = true;
  for (const auto& [at, id] : std::vector(due_.begin(), due_.end())) {
    PendingCall* pending = Find(id);
    if (pending == nullptr || pending->state == PendingCall::State::kSent) continue;
    pending->last_failure = Unreachable(self_);
    pending->last_failure->message = "the node is stopping: try another one; not executed";
    pending->call.deadline = now.boot;
    SetTimer(pending, now.boot);
  }
}

void Dispatcher::OnPeerBroken(const ClockReading& now, StoreId peer,
                              const std::vector<uint64_t>& not_sent) {
  router_->ForgetLeadersOn(peer.value());
  const std::set<uint64_t> unsent(not_sent.begin(), not_sent.end());
  std::vector<std::pair<uint64_t, RemoteAttempt>> broken;
  for (const auto& [id, remote] : remote_attempts_) {
    if (remote.peer == peer) broken.emplace_back(id, remote);
  }
  for (const auto& [id, remote] : broken) {
    remote_attempts_.erase(id);
    const bool sent = unsent.count(id) == 0;
    if (remote.call_id == 0) {
      due_.erase({remote.expires_at, id});
      if (!remote.relay_from.IsSet()) continue;  // It was a probe.
      ForwardReply reply;
      reply.id = remote.relay_id;
      reply.response = Unreachable(peer);
      if (sent) {
        reply.response.outcome = Outcome::kOutcomeUnknown;
        reply.response.message = "the connection to the leader broke";
      }
      ports_.peers->Reply(remote.relay_from, std::move(reply));
    } else if (PendingCall* pending = Find(remote.call_id); pending != nullptr) {
      pending->attempt_id = 0;
      const client::Failure failure = sent ? client::Failure::kBroken : client::Failure::kNotSent;
      OnFailure(now, pending, failure, false, Unreachable(peer));
    }
  }
}

}  // namespace rasputin::server
