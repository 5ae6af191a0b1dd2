// Implements peer_requests.h.

#include "server/front/routing/peer_requests.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

#include "api/wire/big_endian.h"

namespace rasputin::server {

bool PeerRequests::Send(const Sent& sent, ForwardRequest&& request) {
  const auto [entry, is_new] = sent_.emplace(sent.id, sent);
  CHECK(is_new) << "two requests have the same id";
  if (!sent.is_attempt()) due_.insert({sent.expires_at, sent.id});
  if (sent.is_relayed()) relayed_[{sent.relay_from, sent.relay_id}] = sent.id;
  if (port_->Forward(sent.peer, std::move(request))) return true;
  Take(entry);
  return false;
}

PeerRequests::Sent PeerRequests::Take(std::map<uint64_t, Sent>::iterator entry) {
  const Sent sent = entry->second;
  sent_.erase(entry);
  if (sent.is_attempt()) return sent;
  relayed_.erase({sent.relay_from, sent.relay_id});
  const size_t timers = due_.erase({sent.expires_at, sent.id});
  CHECK_EQ(timers, 1u) << "a relayed request or a probe had no timeout";
  return sent;
}

bool PeerRequests::SendAttempt(StoreId to, uint64_t call_id, ForwardRequest&& request) {
  CHECK_NE(call_id, 0u);
  Sent sent;
  sent.id = request.id;
  sent.peer = to;
  sent.call_id = call_id;
  return Send(sent, std::move(request));
}

bool PeerRequests::Relay(const ClockReading& now, StoreId from, StoreId to, Instant deadline,
                         ForwardRequest request) {
  ProbeIfDue(now, to);
  if (!reach_->Answers(to)) return false;
  Sent sent;
  sent.id = ids_->Next();
  sent.peer = to;
  sent.relay_from = from;
  sent.relay_id = std::exchange(request.id, sent.id);
  if (request.kind == ForwardKind::kRange) sent.range = request.payload.range;
  sent.expires_at = deadline;
  request.time_left = deadline - now.boot;
  ++request.hops;
  if (Send(sent, std::move(request))) return true;
  reach_->OnSilent(now.boot, to);
  return false;
}

bool PeerRequests::SendInquiry(const ClockReading& now, const Sent& about, Sent inquiry) {
  ForwardRequest request;
  request.id = ids_->Next();
  request.hops = inquiry.is_relayed() ? 2 : 1;
  request.kind = ForwardKind::kInquiry;
  request.time_left = probe_wait_;
  // The peer cannot know a request that is still on its way, so any answer of it will do.
  if (!port_->IsHeldBack(about.peer, about.id)) request.payload.body = api::BigEndian(about.id, 8);
  inquiry.id = request.id;
  inquiry.peer = about.peer;
  inquiry.expires_at = now.boot + probe_wait_;
  return Send(inquiry, std::move(request));
}

void PeerRequests::Inquire(const ClockReading& now, uint64_t attempt_id) {
  const Sent& attempt = sent_.at(attempt_id);
  Sent inquiry;
  inquiry.call_id = attempt.call_id;
  inquiry.inquires_about = attempt_id;
  SendInquiry(now, attempt, inquiry);
}

bool PeerRequests::RelayInquiry(const ClockReading& now, StoreId from, uint64_t inquiry_id,
                                uint64_t about) {
  const auto relayed = relayed_.find({from, about});
  if (relayed == relayed_.end()) return false;
  Sent inquiry;
  inquiry.relay_from = from;
  inquiry.relay_id = inquiry_id;
  return SendInquiry(now, sent_.at(relayed->second), inquiry);
}

void PeerRequests::Probe(const ClockReading& now, StoreId peer) {
  ForwardRequest request;
  request.id = ids_->Next();
  request.hops = 1;
  request.kind = ForwardKind::kStoreStatus;
  request.time_left = probe_wait_;
  Sent sent;
  sent.id = request.id;
  sent.peer = peer;
  sent.expires_at = now.boot + probe_wait_;
  Send(sent, std::move(request));
}

void PeerRequests::GiveUp(uint64_t attempt_id) {
  const auto entry = sent_.find(attempt_id);
  if (entry == sent_.end()) return;
  CHECK(entry->second.is_attempt()) << "a call gives up only its own requests";
  sent_.erase(entry);
}

std::optional<PeerRequests::Sent> PeerRequests::TakeAnswered(const ClockReading& now, StoreId from,
                                                             uint64_t id) {
  const auto entry = sent_.find(id);
  if (entry == sent_.end() || entry->second.peer != from) return std::nullopt;
  reach_->OnAnswer(now.boot, from);
  return Take(entry);
}

template <typename Predicate>
std::vector<PeerRequests::Sent> PeerRequests::TakeIf(const Predicate& is_wanted) {
  std::vector<Sent> taken;
  for (auto next = sent_.begin(); next != sent_.end();) {
    const auto entry = next++;
    if (is_wanted(entry->second)) taken.push_back(Take(entry));
  }
  return taken;
}

std::vector<PeerRequests::Sent> PeerRequests::TakeAllTo(StoreId peer) {
  return TakeIf([peer](const Sent& sent) { return sent.peer == peer; });
}

std::vector<PeerRequests::Sent> PeerRequests::TakeRelayedToLost(const std::set<RangeId>& ranges,
                                                                const std::vector<StoreId>& alive) {
  return TakeIf([&](const Sent& sent) {
    return ranges.contains(sent.range) && std::count(alive.begin(), alive.end(), sent.peer) == 0;
  });
}

bool PeerRequests::Expire(const ClockReading& now) {
  bool expired = false;
  while (!due_.empty() && due_.begin()->first <= now.boot) {
    const auto entry = sent_.find(due_.begin()->second);
    CHECK(entry != sent_.end()) << "a timeout has outlived its request";
    Take(entry);
    expired = true;
  }
  return expired;
}

}  // namespace rasputin::server
