// See blob_gate.h.

#include "range/turn/blob_gate.h"

#include <algorithm>
#include <utility>

#include "range/replica/replica.h"

namespace rasputin::range {
namespace {

using consensus::Instant;

// A write is large if at most this many of its size may be under way.
constexpr uint64_t kLargeWritesMax = 32;

}  // namespace

void BlobGate::Submit(const ClockReading& now, Request&& request) {
  const auto is_large = [&] {
    return !kv::HasTrait(request.operation, kv::Trait::kSmallRows) &&
           request.body.size() * kLargeWritesMax >= options_->bulk_beside_keys_bytes;
  };
  const auto same_range = [&](const Held& held) { return held.request.range == request.range; };
  const bool queues =
      kv::IsOfItems(request.operation) && kv::IsWrite(request.operation) &&
      replicas_->Leads(request.range) &&
      ((is_large() && KeysAreWritten(now)) || std::any_of(held_.begin(), held_.end(), same_range));
  if (!queues) return intake_->Submit(now, std::move(request));
  held_.push_back({std::move(request), now.boot + kHeldMax});
  Run(now);
}

void BlobGate::Run(const ClockReading& now) {
  for (; !held_.empty(); held_.pop_front()) {
    Held& next = held_.front();
    const RangeId range = next.request.range;
    const uint64_t bytes = next.request.body.size();
    if (!HasRoom(now, bytes) && KeysAreWritten(now) && now.boot < next.until) return;
    intake_->Submit(now, std::move(next.request));
    if (!replicas_->Leads(range)) continue;
    const consensus::Index index = replicas_->Find(range)->group().core().last_index();
    under_way_.push_back({range, index, bytes, now.boot + kUnderWayMax});
  }
}

Instant BlobGate::NextDeadline() const {
  return held_.empty() ? Instant::max() : std::min(held_.front().until, under_way_.front().until);
}

bool BlobGate::KeysAreWritten(const ClockReading& now) const {
  return now.boot < replicas_->context().keys_applied_at + kKeysRecentFor;
}

bool BlobGate::HasRoom(const ClockReading& now, uint64_t bytes) {
  const auto ended = [&](const UnderWay& write) {
    const Replica* replica = replicas_->Find(write.range);
    return now.boot >= write.until || replica == nullptr || replica->applied() >= write.index;
  };
  under_way_.erase(std::remove_if(under_way_.begin(), under_way_.end(), ended), under_way_.end());
  for (const UnderWay& write : under_way_) bytes += write.bytes;
  return under_way_.empty() || bytes <= options_->bulk_beside_keys_bytes;
}

}  // namespace rasputin::range
