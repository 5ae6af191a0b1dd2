// The lengths of leases and promises, and the times that follow from them.
//
// All are parts of D, so that tests can scale them together. README.md gives the reasons for their
// sizes. The class is a value.

#ifndef RASPUTIN_CONSENSUS_LEASE_TIMING_H_
#define RASPUTIN_CONSENSUS_LEASE_TIMING_H_

#include <algorithm>
#include <chrono>

#include "consensus/core/types.h"

namespace rasputin::consensus::lease {

// [S-8] If the wall clock gains more than this between two readings, the machine may have been
// paused without its monotonic clocks showing it.
inline constexpr Duration kUnseenPauseMax = std::chrono::milliseconds(50);

// These choose on each clock by itself.
inline DualInstant Earlier(const DualInstant& a, const DualInstant& b) {
  return {std::min(a.boot, b.boot), std::min(a.raw, b.raw)};
}
inline DualInstant Later(const DualInstant& a, const DualInstant& b) {
  return {std::max(a.boot, b.boot), std::max(a.raw, b.raw)};
}

class Timing {
 public:
  // The arguments are those of LeaseOptions.
  Timing(Duration lease_duration, double clock_rate_error_max, bool fast_failover);

  Duration longest_lease() const { return longest_lease_; }      // D.
  Duration longest_promise() const { return longest_promise_; }  // P.
  bool fast_failover() const { return fast_failover_; }

  Duration RenewalInterval() const { return longest_lease_ / (fast_failover_ ? 20 : 5); }
  // [S-15] Returns the length to ask of a peer that answers after `round_trip`. It is at most D.
  Duration LeaseFor(Duration round_trip) const;
  // [S-15] Returns how long a grant of `lease` must be kept. Zero stands for D.
  Duration PromiseFor(Duration lease) const;
  // [S-16] A peer is given up when it has sent nothing for the first of these times since it was
  // asked, or for the second since its connections ended.
  Duration Patience(Duration round_trip) const { return longest_lease_ * 11 / 20 + round_trip; }
  Duration TimeToReconnect(Duration round_trip) const { return LeaseFor(round_trip); }

 private:
  // Returns the shortest time that outlasts `time` on any other clock, in whole milliseconds.
  Duration Outlast(Duration time) const;

  double clock_rate_error_max_;
  bool fast_failover_;
  Duration longest_lease_;
  Duration longest_promise_;
};

}  // namespace rasputin::consensus::lease

#endif  // RASPUTIN_CONSENSUS_LEASE_TIMING_H_
