// See meters.h.

#include "range/health/meters.h"

#include <algorithm>
#include <functional>

namespace rasputin::range {
namespace {

using consensus::Duration;
using consensus::Instant;

constexpr Duration kLatencySpan = std::chrono::milliseconds(500);
constexpr Duration kTotalsRemembered = std::chrono::seconds(30);

int64_t SecondOf(Instant now) {
  return std::max<int64_t>(now.time_since_epoch() / std::chrono::seconds(1), 0);
}

}  // namespace

void LatencyMeter::Add(Instant now, Duration latency) {
  sum_ += latency;
  ++count_;
  if (now < span_ends_) return;
  means_[spans_++ % means_.size()] = sum_ / count_;
  sum_ = {};
  count_ = 0;
  span_ends_ = now + kLatencySpan;
}

Duration LatencyMeter::Typical() const {
  auto sorted = means_;
  std::sort(sorted.begin(), sorted.end());
  return sorted[sorted.size() / 2];
}

Duration TotalsMeter::Update(Instant now, uint64_t count, Duration time) {
  if (now >= forgets_at_) meter_ = {};
  if (count > count_) {
    meter_.Add(now, (time - time_) / static_cast<int64_t>(count - count_));
    count_ = count;
    time_ = time;
    forgets_at_ = now + kTotalsRemembered;
  }
  return meter_.Typical();
}

Duration JitterMeter::Add(Instant now, Duration latency) {
  const int64_t number = SecondOf(now);
  Second& second = seconds_[number % kSeconds];
  if (second.number != number) second = {number, latency, {}};
  second.fastest = std::min(second.fastest, latency);
  // A longer memory would take a new, longer route for jitter.
  Duration fastest = latency;
  for (const Second& one : seconds_) {
    if (one.number >= number - 2) fastest = std::min(fastest, one.fastest);
  }
  const Duration delay = std::max(latency - 2 * fastest, Duration::zero());
  second.delay = std::max(second.delay, delay);
  return delay;
}

Duration JitterMeter::Jitter(Instant now) const {
  std::array<Duration, kSeconds> delays{};
  for (int64_t i = 0; i < kSeconds; ++i) {
    if (seconds_[i].number > SecondOf(now) - kSeconds) delays[i] = seconds_[i].delay;
  }
  std::sort(delays.begin(), delays.end(), std::greater<>());
  return delays[kSeconds / 2 - 1];
}

}  // namespace rasputin::range
