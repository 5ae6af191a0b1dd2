// See vitals_exchange.h.

#include "range/health/vitals_exchange.h"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <iterator>
#include <map>
#include <utility>
#include <variant>

namespace rasputin::range {
namespace {

using consensus::Duration;
using consensus::Instant;
using consensus::lease::LeaseMessage;
using consensus::lease::Vitals;

constexpr Duration kPingsFor = std::chrono::seconds(4);
// The intervals vary, so that they keep step with no periodic pause.
constexpr int kPingIntervalsMs[] = {53, 89, 61, 97, 71};
constexpr uint64_t kToldMicrosecondsMax = 600'000'000;

uint64_t MicrosecondsOf(Duration time) { return time / std::chrono::microseconds(1); }

Duration ToldTime(uint64_t us) {
  return std::chrono::microseconds(std::min(us, kToldMicrosecondsMax));
}

Condition ConditionOf(const Vitals& vitals) {
  return {static_cast<Fitness>(std::min(vitals.fitness, static_cast<uint64_t>(Fitness::kUnable))),
          static_cast<Sickness>(vitals.sickness),
          ToldTime(vitals.sync_us),
          ToldTime(vitals.jitter_us),
          std::min(static_cast<double>(vitals.pressure_percent) / 100, 1.0),
          vitals.disk_full != 0};
}

}  // namespace

void VitalsExchange::OnSync(Instant now, Duration took) {
  const std::lock_guard<std::mutex> lock(mutex_);
  syncs_.Add(now, took);
}

void VitalsExchange::OnTick(Instant now, Instant due) {
  if (now < due) return;
  const std::lock_guard<std::mutex> lock(mutex_);
  timers_.Add(now, Duration::zero());  // A timer has no way to go, so all its latency is delay.
  OnDelay(now, timers_.Add(now, now - due));
}

void VitalsExchange::OnDelay(Instant now, Duration delay) {
  if (delay < kJitterMin) return;
  pings_until_ = now + kPingsFor;
  if (ping_at_ == Instant::max()) ping_at_ = now;
}

void VitalsExchange::Hear(Instant now, const LeaseMessage& message) {
  const Vitals& vitals = message.vitals;
  if (vitals.fitness == 0 || message.from == self_) return;
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto [known, is_new] = peers_.try_emplace(message.from);
  Peer& peer = known->second;
  peer.condition = ConditionOf(vitals);
  // Pings alone keep nobody a peer, or a busy store would go on pinging all that it has ever met.
  const auto* reply = std::get_if<consensus::lease::SupportReply>(&message.body);
  if (is_new || reply == nullptr || reply->round.IsSet()) peer.heard_at = now;
  peer.told_jitter = ToldTime(vitals.link_jitter_us);
  peer.pong = vitals.ping;
  owes_pong_ |= vitals.ping != 0;
  // A pong from the future belongs to a process before the machine's restart.
  const uint64_t now_us = MicrosecondsOf(now.time_since_epoch());
  if (vitals.pong == 0 || vitals.pong > now_us) return;
  OnDelay(now, peer.round_trips.Add(now, ToldTime(now_us - vitals.pong)));
}

void VitalsExchange::Tell(Instant now, std::vector<LeaseMessage>* messages) {
  const std::lock_guard<std::mutex> lock(mutex_);
  const bool pings = now >= ping_at_;
  if (pings) {
    const std::chrono::milliseconds interval(
        kPingIntervalsMs[pings_++ % std::size(kPingIntervalsMs)]);
    ping_at_ = now < pings_until_ ? now + interval : Instant::max();
  }
  if (std::exchange(owes_pong_, false) || pings) {
    for (const auto& [store, peer] : peers_) {
      const auto goes_there = [to = store](const LeaseMessage& one) { return one.to == to; };
      if (peer.pong == 0 && (!pings || now >= peer.heard_at + lease_duration_)) continue;
      if (std::any_of(messages->begin(), messages->end(), goes_there)) continue;
      // A reply to no round means nothing to the leases.
      messages->push_back({self_, store, consensus::lease::SupportReply()});
    }
  }
  for (LeaseMessage& message : *messages) {
    Vitals& vitals = message.vitals;
    vitals.fitness = static_cast<uint64_t>(own_.fitness);
    vitals.sickness = static_cast<uint64_t>(own_.sickness);
    vitals.disk_full = own_.is_disk_full ? 1 : 0;
    vitals.sync_us = MicrosecondsOf(own_.sync);
    vitals.jitter_us = MicrosecondsOf(own_.jitter);
    vitals.pressure_percent = static_cast<uint64_t>(std::ceil(own_.pressure * 100));
    if (pings || std::holds_alternative<consensus::lease::SupportRequest>(message.body)) {
      vitals.ping = MicrosecondsOf(now.time_since_epoch());
    }
    const auto peer = peers_.find(message.to);
    if (peer == peers_.end()) continue;
    vitals.link_jitter_us = MicrosecondsOf(peer->second.round_trips.Jitter(now));
    vitals.pong = std::exchange(peer->second.pong, 0);
  }
}

Instant VitalsExchange::NextDeadline() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return ping_at_;
}

// Both ends of a link have its jitter. The lower median blames the end whose other links are bad
// too. The link to a node is as good as the best one to any of its stores.
Symptoms VitalsExchange::Measure(Instant now, const Siblings& siblings) {
  const std::lock_guard<std::mutex> lock(mutex_);
  Symptoms symptoms;
  std::map<consensus::StoreId, Duration> to_nodes;
  for (auto next = peers_.begin(); next != peers_.end();) {
    const auto& [store, peer] = *next;
    if (now >= peer.heard_at + 2 * lease_duration_) {
      next = peers_.erase(next);
      continue;
    }
    symptoms.peers[store] = peer.condition;
    if (!siblings.IsLocal(store)) {
      Duration& best = to_nodes.try_emplace(siblings.NodeOf(store), Duration::max()).first->second;
      best = std::min(best, std::max(peer.round_trips.Jitter(now), peer.told_jitter));
    }
    ++next;
  }
  std::vector<Duration> links;
  links.reserve(to_nodes.size());
  for (const auto& [node, jitter] : to_nodes) links.push_back(jitter);
  std::sort(links.begin(), links.end());
  if (links.size() > 1) symptoms.own.jitter = links[(links.size() - 1) / 2];
  symptoms.own.sync = syncs_.Typical();
  symptoms.timer_jitter = timers_.Jitter(now);
  return symptoms;
}

void VitalsExchange::Publish(const Condition& own) {
  const std::lock_guard<std::mutex> lock(mutex_);
  own_ = own;
}

}  // namespace rasputin::range
