// See copy_gate.h.

#include "range/turn/copy_gate.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

#include "range/types/paced.h"

namespace rasputin::range {

void CopyGate::Submit(const ClockReading& now, Request&& request) {
  const WriteLimit* const limit = receivers_->LimitOf(request.range);
  if ((limit == nullptr && lanes_.count(request.range) == 0) || !MayBePaced(request.operation)) {
    return next_->Submit(now, std::move(request));
  }
  Lane& lane = lanes_[request.range];
  Drain(now, limit, &lane);
  // A range that floods the gate leaves room for the others.
  if (held_bytes_ >= PaceGate::kHeldBytesMax / (lane.held.empty() ? 1 : 2)) {
    return SendBack(lane, request, kWaitMax / 3);
  }
  if (held_bytes_ == 0) ran_at_ = now.boot;
  held_bytes_ += PacedBytesOf(request);
  request.completion->OnWaiting();
  // The answer "not executed" should arrive before the deadline.
  const auto until = now.boot + std::min(kWaitMax, (request.deadline - now.boot) / 2);
  lane.held.push_back({std::move(request), until});
}

void CopyGate::Run(const ClockReading& now) {
  if (held_bytes_ > 0) paced_time_ += std::max(now.boot - std::exchange(ran_at_, now.boot), {});
  for (auto lane = lanes_.begin(); lane != lanes_.end();) {
    const WriteLimit* const limit = receivers_->LimitOf(lane->first);
    Drain(now, limit, &lane->second);
    lane = limit == nullptr ? lanes_.erase(lane) : std::next(lane);
  }
}

// Without a limit, it empties the lane.
void CopyGate::Drain(const ClockReading& now, const WriteLimit* limit, Lane* lane) {
  if (limit != nullptr) lane->receiver = limit->receiver;
  while (!lane->held.empty()) {
    if (limit == nullptr) {
      next_->Submit(now, TakeFirst(lane));
    } else if (lane->paid_at <= now.boot + kPaceGrain) {
      const std::chrono::duration<double> price(
          static_cast<double>(PacedBytesOf(lane->held.front().request)) / limit->bytes_per_second);
      lane->paid_at = std::max(lane->paid_at, now.boot) +
                      std::chrono::duration_cast<consensus::Duration>(price);
      next_->Submit(now, TakeFirst(lane));
    } else if (now.boot >= lane->held.front().until) {
      SendBack(*lane, TakeFirst(lane), kPaceGrain);
    } else {
      return;
    }
  }
}

void CopyGate::Clear() {
  for (auto& [range, lane] : lanes_) {
    while (!lane.held.empty()) SendBack(lane, TakeFirst(&lane), kPaceGrain);
  }
}

consensus::Instant CopyGate::NextDeadline() const {
  return held_bytes_ == 0 ? consensus::Instant::max() : ran_at_ + kPaceGrain;
}

Request CopyGate::TakeFirst(Lane* lane) {
  Request request = std::move(lane->held.front().request);
  lane->held.pop_front();
  held_bytes_ -= PacedBytesOf(request);
  return request;
}

void CopyGate::SendBack(const Lane& lane, const Request& request, consensus::Duration retry_after) {
  outbox_->answers()->push_back({request.completion, RefuseForCopy(lane.receiver, retry_after)});
}

}  // namespace rasputin::range
