// See timing.h.

#include "consensus/lease/timing.h"

#include <glog/logging.h>

#include <algorithm>
#include <cmath>
#include <cstdint>

namespace rasputin::consensus::lease {

Timing::Timing(Duration lease_duration, double clock_rate_error_max, bool fast_failover)
    : clock_rate_error_max_(clock_rate_error_max),
      fast_failover_(fast_failover),
      longest_lease_(lease_duration),
      longest_promise_(Outlast(lease_duration)) {
  CHECK_GT(lease_duration.count(), 0);
}

// Requests carry whole microseconds, and the holder must count exactly what it has asked for.
Duration Timing::LeaseFor(Duration round_trip) const {
  if (!fast_failover_) return longest_lease_;
  const auto wanted =
      std::chrono::ceil<std::chrono::microseconds>(longest_lease_ / 8 + 4 * round_trip);
  return std::min<Duration>(wanted, longest_lease_);
}

Duration Timing::PromiseFor(Duration lease) const {
  if (!fast_failover_ || lease <= Duration::zero() || lease >= longest_lease_ - kUnseenPauseMax) {
    return longest_promise_;
  }
  return Outlast(lease + kUnseenPauseMax);
}

Duration Timing::Outlast(Duration time) const {
  const double r = clock_rate_error_max_;
  CHECK(r >= 0 && r < 0.5) << "clock rate error " << r;
  const double nanoseconds = static_cast<double>(time.count()) * (1 + r) / (1 - r);
  return std::chrono::milliseconds(static_cast<int64_t>(std::ceil(nanoseconds / 1e6)));
}

}  // namespace rasputin::consensus::lease
