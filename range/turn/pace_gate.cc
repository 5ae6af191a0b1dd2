// See pace_gate.h.

#include "range/turn/pace_gate.h"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <utility>

#include "kv/format/command.h"
#include "range/replica/disk_rules.h"
#include "range/replica/replica.h"
#include "range/types/descriptor.h"
#include "range/types/health.h"
#include "range/types/paced.h"

namespace rasputin::range {
namespace {

constexpr double kPacedBytesPerSecondMin = 1 << 20;
constexpr int kPaceHalvings = 7;

}  // namespace

// A lease must not outlast its time [T-61].
bool MayBePaced(kv::Operation operation) {
  return kv::IsWrite(operation) && kv::IsOfClients(operation) &&
         !kv::HasTrait(operation, kv::Trait::kUrgent);
}

uint64_t PacedBytesOf(const Request& request) {
  constexpr uint64_t kRowOverheadBytes = 128;
  return request.body.size() + kRowOverheadBytes;
}

double PacedBytesPerSecond(double pressure) {
  return kPacedBytesPerSecondMin * std::exp2(kPaceHalvings * (1 - pressure));
}

// Nobody waits for a sick follower.
PaceGate::Bottleneck PaceGate::BottleneckOf(RangeId range) const {
  if (!replicas_->Leads(range)) return {};
  const ReplicaContext& context = replicas_->context();
  if (engine_->stalled()) return {context.store, HasFullDisk(context) ? 0.0 : 1.0};
  Bottleneck worst{context.store, context.health.own.pressure};
  for (const auto& member : replicas_->Find(range)->descriptor().replicas()) {
    const StoreId store(member.store_id());
    const Condition peer = context.health.OfPeer(store);
    if (peer.pressure > worst.pressure && IsVoter(member) && !IsSick(peer.fitness)) {
      worst = {store, peer.pressure};
    }
  }
  return worst;
}

void PaceGate::Submit(const ClockReading& now, Request&& request) {
  const bool may_wait = MayBePaced(request.operation);
  const Replica* const replica = may_wait ? replicas_->Find(request.range) : nullptr;
  if (replica == nullptr) return next_->Submit(now, std::move(request));
  const uint64_t collection = replica->descriptor().collection_id();
  const bool has_lane = lanes_.count(collection) != 0;
  if (!has_lane && BottleneckOf(request.range).pressure == 0) {
    return next_->Submit(now, std::move(request));
  }
  // A collection that floods the gate leaves room for the others.
  if (held_bytes_ >= (has_lane ? kHeldBytesMax / 2 : kHeldBytesMax)) {
    return SendBack(request, kWaitMax / 3);
  }
  if (lanes_.empty()) ran_at_ = now.boot;
  Lane& lane = lanes_[collection];
  lane.position = std::max(lane.position, position_);
  held_bytes_ += PacedBytesOf(request);
  request.completion->OnWaiting();
  // The answer "not executed" should arrive before the deadline.
  const auto until = now.boot + std::min(kWaitMax, (request.deadline - now.boot) / 2);
  lane.held.push_back({std::move(request), until});
}

void PaceGate::Run(const ClockReading& now) {
  if (lanes_.empty()) return;
  paced_time_ += std::max(now.boot - std::exchange(ran_at_, now.boot), {});
  for (auto next = lanes_.begin(); next != lanes_.end();) {
    const auto lane = next++;
    for (size_t left = lane->second.held.size(); left > 0; --left) {
      const Held& first = lane->second.held.front();
      if (now.boot >= first.until) {
        SendBack(TakeFirst(lane), kPaceGrain);
      } else if (BottleneckOf(first.request.range).pressure == 0) {
        next_->Submit(now, TakeFirst(lane));
      } else {
        break;
      }
    }
  }
  if (replicas_->context().health.own.pressure >= 1) return;
  while (!lanes_.empty() && !engine_->stalled() && paid_at_ <= now.boot + kPaceGrain) {
    const auto lane = std::min_element(
        lanes_.begin(), lanes_.end(),
        [](const auto& a, const auto& b) { return a.second.position < b.second.position; });
    const Request& first = lane->second.held.front().request;
    const uint64_t bytes = PacedBytesOf(first);
    position_ = lane->second.position;
    lane->second.position += bytes;
    const std::chrono::duration<double> price(
        static_cast<double>(bytes) / PacedBytesPerSecond(BottleneckOf(first.range).pressure));
    paid_at_ =
        std::max(paid_at_, now.boot) + std::chrono::duration_cast<consensus::Duration>(price);
    next_->Submit(now, TakeFirst(lane));
  }
}

void PaceGate::Clear() {
  while (!lanes_.empty()) SendBack(TakeFirst(lanes_.begin()), kPaceGrain);
}

consensus::Instant PaceGate::NextDeadline() const {
  return lanes_.empty() ? consensus::Instant::max() : ran_at_ + kPaceGrain;
}

Request PaceGate::TakeFirst(Lanes::iterator lane) {
  Request request = std::move(lane->second.held.front().request);
  lane->second.held.pop_front();
  if (lane->second.held.empty()) lanes_.erase(lane);
  held_bytes_ -= PacedBytesOf(request);
  return request;
}

void PaceGate::SendBack(const Request& request, consensus::Duration retry_after) {
  const StoreId store = BottleneckOf(request.range).store;
  outbox_->answers()->push_back(
      {request.completion, RefusePaced(store.IsSet() ? store : replicas_->store(), retry_after)});
}

}  // namespace rasputin::range
