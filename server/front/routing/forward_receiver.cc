// Implements forward_receiver.h.

#include "server/front/routing/forward_receiver.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <utility>

#include "api/route/retry_policy.h"
#include "api/wire/big_endian.h"
#include "server/front/routing/range_call.h"

namespace rasputin::server {

using range::Outcome;
using range::Response;

namespace {

// This caps the time that another node may claim to have left.
constexpr Duration kTimeLeftMax = std::chrono::hours(24);

// Requests for changes wait on purpose.
std::optional<range::PhaseTimes> PhasesToSend(Instant now, const LocalAttempts::Origin& origin) {
  const range::PhaseTimes times = origin.phases.Read(now);
  const kv::Operation operation = origin.forwarded->request.payload.operation;
  if (times.Total() < range::kPhasesReportedFrom ||
      origin.forwarded->request.kind != ForwardKind::kRange ||
      kv::HasTrait(operation, kv::Trait::kFeed) || operation == kv::Operation::kKeyspaceChanges) {
    return std::nullopt;
  }
  return times;
}

}  // namespace

void ForwardReceiver::OnForward(const ClockReading& now, StoreId from, ForwardRequest&& request) {
  if (request.kind == ForwardKind::kInquiry) return OnInquiry(now, from, request);
  const Instant deadline = now.boot + std::min(request.time_left, kTimeLeftMax);
  const bool for_other = request.target.IsSet() && request.target != self_;
  if (request.kind != ForwardKind::kRange && (!IsAnsweredLater(request.kind) || for_other)) {
    return OnStoreRequest(now, from, deadline, std::move(request));
  }
  local_->SubmitForwarded(now, from, deadline, std::move(request));
}

void ForwardReceiver::OnInquiry(const ClockReading& now, StoreId from,
                                const ForwardRequest& inquiry) {
  ForwardReply reply;
  reply.id = inquiry.id;
  if (!inquiry.payload.body.empty()) {
    const uint64_t about = api::ReadBigEndian(std::string(inquiry.payload.body.Subcord(0, 8)));
    if (peers_->RelayInquiry(now, from, inquiry.id, about)) return;
    if (!port_->IsHeldBack(from, about) && !WorksOn(now, from, about)) {
      reply.response.outcome = Outcome::kNotFound;
    }
    if (const LocalAttempts::Origin* origin = local_->FindForwarded(from, about)) {
      reply.phases = PhasesToSend(now.boot, *origin);
    }
  }
  port_->Reply(from, std::move(reply));
}

// Only a leader vouches for a request to its range. If any other replica takes this long, for
// example because its disk hangs, then the leader will do better.
bool ForwardReceiver::WorksOn(const ClockReading& now, StoreId from, uint64_t id) const {
  const LocalAttempts::Origin* origin = local_->FindForwarded(from, id);
  if (origin == nullptr) return false;
  const ForwardRequest* request = &origin->forwarded->request;
  if (request->kind != ForwardKind::kRange) return true;
  const auto replica = store_->FindReplica(now, request->payload.range);
  return replica.has_value() && replica->leader_store == self_;
}

void ForwardReceiver::OnStoreRequest(const ClockReading& now, StoreId from, Instant deadline,
                                     ForwardRequest request) {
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
                         hint != self_ && hint != from && request.hops < api::kHopsMax;
  if (may_relay && peers_->Relay(now, from, hint, deadline, std::move(request))) return;
  port_->Reply(from, std::move(reply));
}

void ForwardReceiver::OnLocalAnswer(const ClockReading& now, LocalAttempts::Origin* origin,
                                    Response response) {
  const std::optional<range::PhaseTimes> phases = PhasesToSend(now.boot, *origin);
  LocalAttempts::Forwarded* const forwarded = &*origin->forwarded;
  ForwardRequest request = std::move(forwarded->request);
  const StoreId from = forwarded->from;
  const StoreId hint = response.leader_store;
  const Instant deadline = forwarded->deadline;
  const bool must_stop = hint == from || request.hops >= api::kHopsMax;
  const bool may_relay = request.kind == ForwardKind::kRange &&
                         response.outcome == Outcome::kNotLeader && hint.IsSet() && hint != self_ &&
                         !must_stop && now.boot < deadline;
  // Relay gets a copy, because the request is needed below if that fails. The body is shared.
  if (may_relay && peers_->Relay(now, from, hint, deadline, request)) return;
  ForwardReply reply;
  reply.id = request.id;
  reply.is_unrepeatable = kv::IsWrite(request.payload.operation) && !request.payload.id.has_value();
  if (response.outcome == Outcome::kRangeMismatch) AddKnownRange(request, &response);
  reply.response = std::move(response);
  reply.phases = phases;
  port_->Reply(from, std::move(reply));
}

void ForwardReceiver::AddKnownRange(const ForwardRequest& request, Response* response) const {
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

void ForwardReceiver::OnRelayAnswered(const PeerRequests::Sent& relayed, ForwardReply reply) {
  CHECK(relayed.is_relayed());
  // Name the leader, so that the origin goes straight there next time.
  if (reply.response.outcome == Outcome::kOk) reply.response.leader_store = relayed.peer;
  reply.id = relayed.relay_id;
  port_->Reply(relayed.relay_from, std::move(reply));
}

void ForwardReceiver::OnRelayBroken(const PeerRequests::Sent& relayed, bool was_sent) {
  CHECK(relayed.is_relayed());
  ForwardReply reply;
  reply.id = relayed.relay_id;
  reply.response = Unreachable(relayed.peer);
  if (was_sent) {
    reply.response.outcome = Outcome::kOutcomeUnknown;
    reply.response.message = "the connection to the leader broke";
  }
  port_->Reply(relayed.relay_from, std::move(reply));
}

}  // namespace rasputin::server
