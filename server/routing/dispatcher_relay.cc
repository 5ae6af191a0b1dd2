// The receiving side of the dispatcher: executes what other front ends forward, relays it once more
// where it does not lead, and takes in replies and broken connections; see dispatcher.h.
//
// A relayed request is answered to its origin by whoever received it from there; the origin, not
// the relay, decides about repetition, because it alone knows the client's deadline and RequestId.

#include <glog/logging.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "client/route/retry_policy.h"
#include "consensus/core/mutants.h"
#include "server/routing/dispatcher.h"
#include "server/routing/dispatcher_internal.h"

namespace rasputin::server {

using range::Outcome;
using range::Response;

namespace {

constexpr int kMutantRelayLoop = 45;
// Whatever another node says: a client's deadline is its own business.
constexpr Duration kTimeLeftMax = std::chrono::hours(24);

}  // namespace

void Dispatcher::OnForward(const ClockReading& now, StoreId from, ForwardRequest request) {
  const bool changes_replicas = request.kind == ForwardKind::kChangeReplicas;
  const bool for_other = request.target.IsSet() && request.target != self_;
  if (request.kind != ForwardKind::kRange && (!changes_replicas || for_other)) {
    return OnDirectForward(now, from, std::move(request));
  }
  ++counters_->served_locally;
  Ticket* ticket = NewTicket();
  ticket->from = from;
  ticket->deadline = now.boot + std::min(request.time_left, kTimeLeftMax);
  if (changes_replicas) {
    ticket->forwarded = std::move(request);
    return handler_->ChangeReplicas(now, ticket->forwarded->payload, ticket);
  }
  range::Request local{request.payload, ticket->deadline, ticket};
  ticket->forwarded = std::move(request);
  admission_->Submit(now, std::move(local));
}

void Dispatcher::OnDirectForward(const ClockReading& now, StoreId from, ForwardRequest request) {
  const Instant deadline = now.boot + std::min(request.time_left, kTimeLeftMax);
  ForwardReply reply;
  reply.id = request.id;
  const bool hands_over = request.kind == ForwardKind::kTransferLease;
  if (!hands_over && request.target.IsSet() && request.target != self_) {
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
  Outbound outbound;
  outbound.peer = to;
  outbound.relay_from = from;
  outbound.relay_id = request.id;
  outbound.relay_ends = deadline;
  request.id = next_id_++;
  request.time_left = deadline - now.boot;
  ++request.hops;
  const uint64_t id = request.id;
  outbound_[id] = outbound;
  due_.insert({deadline, id});
  if (ports_.peers->Forward(to, std::move(request))) {
    ++counters_->relayed;
    return true;
  }
  outbound_.erase(id);
  due_.erase({deadline, id});
  reach_.OnSilent(now.boot, to);
  return false;
}

void Dispatcher::OnTicket(const ClockReading& now, uint64_t ticket_id, Response response) {
  const auto it = tickets_.find(ticket_id);
  CHECK(it != tickets_.end()) << "the store answered twice";
  const std::unique_ptr<Ticket> ticket = std::move(it->second);
  tickets_.erase(it);
  if (ticket->forwarded.has_value()) {
    return OnForwardedAnswer(now, ticket.get(), std::move(response));
  }
  Flight* flight = Find(ticket->flight);
  if (flight == nullptr || flight->waits_for != ticket_id) return;
  OnAnswer(now, flight, self_, std::move(response));
}

void Dispatcher::OnForwardedAnswer(const ClockReading& now, Ticket* ticket, Response response) {
  ForwardRequest request = *std::move(ticket->forwarded);
  const StoreId from = ticket->from;
  const StoreId hint = response.leader_store;
  const Instant deadline = ticket->deadline;
  const bool far_enough =
      (hint == from || request.hops >= client::kHopsMax) && !mutants::IsOn(kMutantRelayLoop);
  const bool may_relay = request.kind == ForwardKind::kRange &&
                         response.outcome == Outcome::kNotLeader && hint.IsSet() && hint != self_ &&
                         !far_enough && now.boot < deadline;
  // It is needed below if it cannot be relayed; its body is shared, not copied.
  if (may_relay && Relay(now, from, hint, deadline, request)) return;
  ForwardReply reply;
  reply.id = request.id;
  if (response.outcome == Outcome::kRangeMismatch) AddKnownRange(request, &response);
  reply.response = std::move(response);
  ports_.peers->Reply(from, std::move(reply));
}

void Dispatcher::AddKnownRange(const ForwardRequest& request, Response* response) const {
  const range::RangeDescriptor* known = router_->Locate(request.payload.first_key);
  const bool news = known != nullptr && (known->range_id() != request.payload.range.value() ||
                                         known->generation() > request.payload.generation.value());
  if (!news) return;
  for (const auto& descriptor : response->descriptors) {
    if (descriptor.range_id() == known->range_id()) return;
  }
  response->descriptors.push_back(*known);
}

void Dispatcher::OnForwardReply(const ClockReading& now, StoreId from, ForwardReply reply) {
  const auto it = outbound_.find(reply.id);
  if (it == outbound_.end() || it->second.peer != from) return;  // Given up meanwhile.
  const Outbound outbound = it->second;
  outbound_.erase(it);
  reach_.OnAnswer(now.boot, from);
  if (outbound.flight == 0) {
    due_.erase({outbound.relay_ends, reply.id});
    if (!outbound.relay_from.IsSet()) return;  // A probe.
    // So that the origin goes straight there next time.
    if (reply.response.outcome == Outcome::kOk) reply.response.leader_store = from;
    reply.id = outbound.relay_id;
    ports_.peers->Reply(outbound.relay_from, std::move(reply));
    return;
  }
  Flight* flight = Find(outbound.flight);
  if (flight == nullptr || flight->waits_for != reply.id) return;
  OnAnswer(now, flight, from, std::move(reply.response));
}

void Dispatcher::OnPeerBroken(const ClockReading& now, StoreId peer,
                              const std::vector<uint64_t>& not_sent) {
  router_->ForgetLeadersOn(peer.value());
  const std::set<uint64_t> unsent(not_sent.begin(), not_sent.end());
  std::vector<std::pair<uint64_t, Outbound>> broken;
  for (const auto& [id, outbound] : outbound_) {
    if (outbound.peer == peer) broken.emplace_back(id, outbound);
  }
  for (const auto& [id, outbound] : broken) {
    outbound_.erase(id);
    const bool sent = unsent.count(id) == 0;
    if (outbound.flight == 0) {
      due_.erase({outbound.relay_ends, id});
      if (!outbound.relay_from.IsSet()) continue;  // A probe.
      ForwardReply reply;
      reply.id = outbound.relay_id;
      reply.response = Unreachable(peer);
      if (sent) {
        reply.response.outcome = Outcome::kOutcomeUnknown;
        reply.response.message = "the connection to the leader broke";
      }
      ports_.peers->Reply(outbound.relay_from, std::move(reply));
    } else if (Flight* flight = Find(outbound.flight); flight != nullptr) {
      flight->waits_for = 0;
      const client::Failure failure = sent ? client::Failure::kBroken : client::Failure::kNotSent;
      OnFailure(now, flight, failure, false, Unreachable(peer));
    }
  }
}

}  // namespace rasputin::server
