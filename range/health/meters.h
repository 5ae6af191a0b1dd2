// Turns samples of latency into figures that a single stall does not move.
//
// The classes are plain values.

#ifndef RASPUTIN_RANGE_HEALTH_METERS_H_
#define RASPUTIN_RANGE_HEALTH_METERS_H_

#include <array>
#include <chrono>
#include <cstdint>

#include "consensus/core/types.h"

namespace rasputin::range {

// Gives the median of the last seven spans of at least half a second, by their mean latencies.
class LatencyMeter {
 public:
  void Add(consensus::Instant now, consensus::Duration latency);
  consensus::Duration Typical() const;

 private:
  std::array<consensus::Duration, 7> means_{};
  uint64_t spans_ = 0;
  consensus::Instant span_ends_ = consensus::Instant::min();
  consensus::Duration sum_{};
  int64_t count_ = 0;
};

// Does the same from running totals. It forgets all after a pause, because a store that has stepped
// aside may read no more.
class TotalsMeter {
 public:
  consensus::Duration Update(consensus::Instant now, uint64_t count, consensus::Duration time);

 private:
  LatencyMeter meter_;
  uint64_t count_ = 0;
  consensus::Duration time_{};
  consensus::Instant forgets_at_{};
};

// Gives the delay that was reached in five of the last ten seconds. A sample's delay is what it
// takes beyond twice the fastest recent one, so a long but steady way has none.
class JitterMeter {
 public:
  // Returns the delay of the sample.
  consensus::Duration Add(consensus::Instant now, consensus::Duration latency);
  consensus::Duration Jitter(consensus::Instant now) const;

 private:
  static constexpr int64_t kSeconds = 10;
  struct Second {
    int64_t number = -kSeconds;
    consensus::Duration fastest{};
    consensus::Duration delay{};
  };

  std::array<Second, kSeconds> seconds_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_HEALTH_METERS_H_
