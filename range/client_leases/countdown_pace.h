// Turns times to live into times on the leader's clock, and paces the listings of due leases.
//
// Client leases [T-25] and the leases of keyspaces [E-13] share these rules. The class is
// deterministic and not thread-safe.

#ifndef RASPUTIN_RANGE_CLIENT_LEASES_COUNTDOWN_PACE_H_
#define RASPUTIN_RANGE_CLIENT_LEASES_COUNTDOWN_PACE_H_

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "consensus/core/types.h"

namespace rasputin::range {

class CountdownPace {
 public:
  static constexpr int kListedMax = 512;
  // Leases that run out within this time share a command.
  static constexpr consensus::Duration kGrain = std::chrono::milliseconds(10);

  explicit CountdownPace(double clock_rate_error_max)
      : stretch_((1 + clock_rate_error_max) / (1 - clock_rate_error_max)) {}

  // A time to live is multiplied by this, because this clock may be fast and the client's slow.
  double stretch() const { return stretch_; }
  consensus::Duration LifeOf(uint64_t ttl_ms) const {
    const std::chrono::milliseconds ttl(std::min(ttl_ms, kCenturyMs));
    return std::chrono::ceil<consensus::Duration>(ttl * stretch_);
  }

  // Notes a listing, and returns whether it may name leases. After a stall the owners get one
  // period to be heard, but not twice in a row.
  bool MayList(consensus::Instant now, consensus::Duration period) {
    const bool has_stalled = now > stalled_after_;
    stalled_after_ = has_stalled ? consensus::Instant::max() : now + 2 * period;
    return !has_stalled;
  }

 private:
  // No leadership lasts so long, and a much longer time would overflow an Instant.
  static constexpr uint64_t kCenturyMs = uint64_t{100} * 365 * 24 * 3600 * 1000;

  const double stretch_;
  // A listing after this instant means that the leader could not serve for a while.
  consensus::Instant stalled_after_ = consensus::Instant::max();
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_CLIENT_LEASES_COUNTDOWN_PACE_H_
