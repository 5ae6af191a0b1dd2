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

  // Notes a listing, and returns the horizon: only leases that were due by then may be named.
  //
  // A late listing shows that renewals may wait too [T-61]. So the horizon stands until the leader
  // has been punctual for twice as long as it was late.
  consensus::Instant BeginListing(consensus::Instant now, consensus::Duration period) {
    if (now - period / 10 > expected_at_) {
      busy_since_ = std::min(busy_since_, now);
      calm_at_ = std::min(std::max(calm_at_, now) + 2 * (now - expected_at_),
                          now + kCalmPeriodsMax * period);
    }
    if (now >= calm_at_) {
      busy_since_ = consensus::Instant::max();
      horizon_ = now;
    } else if (now - kGracePeriodsMax * period >= busy_since_) {
      horizon_ = now - kGracePeriodsMax * period;
    }
    return horizon_;
  }

  // Returns the time until the next listing. `first_due` is Instant::max() without any lease.
  consensus::Duration EndListing(consensus::Instant now, consensus::Duration period,
                                 consensus::Instant first_due, bool has_other_work) {
    consensus::Duration wait = std::chrono::milliseconds(1);
    if (first_due > horizon_ && !has_other_work) {
      const consensus::Instant next = std::max({first_due, calm_at_, now + kGrain});
      wait = std::min(next, now + period) - now;
    }
    expected_at_ = now + wait;
    return wait;
  }

 private:
  // No leadership lasts so long, and a much longer time would overflow an Instant.
  static constexpr uint64_t kCenturyMs = uint64_t{100} * 365 * 24 * 3600 * 1000;
  // This many periods of punctual listings make up for any lateness.
  static constexpr int kCalmPeriodsMax = 3;
  // A leader that stays busy still ends the leases that have been due for this many periods.
  static constexpr int kGracePeriodsMax = 30;

  const double stretch_;
  consensus::Instant expected_at_ = consensus::Instant::max();  // The next listing is asked for.
  // The leader counts as busy from its first late listing until `calm_at_`.
  consensus::Instant busy_since_ = consensus::Instant::max();
  consensus::Instant calm_at_ = consensus::Instant::min();
  consensus::Instant horizon_ = consensus::Instant::min();
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_CLIENT_LEASES_COUNTDOWN_PACE_H_
