// Gives versions: hybrid logical timestamps of 48 bits wall milliseconds and 16 bits counter.
//
// A store alone cannot tell a wrong clock from one that was just corrected, so the local wall clock
// is compared with those of other stores. Without peers, the first reading is trusted and jumps of
// more than 60 s against the boot clock are ignored. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_REPLICA_VERSION_CLOCK_H_
#define RASPUTIN_RANGE_REPLICA_VERSION_CLOCK_H_

#include <cstdint>
#include <map>

#include "consensus/core/types.h"

namespace rasputin::range {

class VersionClock {
 public:
  // The local clock is followed while it is this close to the median or, without peers, jumps by no
  // more than this.
  static constexpr int64_t kJumpMaxUs = 60'000'000;

  explicit VersionClock(const consensus::ClockReading& now)
      : boot_(now.boot), wall_us_(now.wall_us) {}

  // Records that the wall clock of `peer` showed `wall_us` when the local boot clock showed `boot`.
  // Network delay makes the peer seem behind. Times of 0 or beyond 48 bits of milliseconds are
  // ignored.
  void OnPeer(consensus::StoreId peer, consensus::Instant boot, uint64_t wall_us);

  // Takes a reading. If the local clock is more than kJumpMaxUs from the lower median of all
  // clocks, that median is used instead. The lower one is chosen because a clock that is ahead
  // raises a range's versions for good, while one that is behind does no lasting harm.
  //
  // Returns the difference in microseconds when the local clock is first rejected, and 0 otherwise.
  // Without peers, later readings are compared with the time that this clock shows.
  int64_t Observe(const consensus::ClockReading& now);

  // Returns a version above `floor` and not before the wall time observed last.
  uint64_t Next(uint64_t floor) const;

  int64_t wall_us() const { return wall_us_; }

 private:
  // Argument and result are offsets of a wall clock from the local boot clock.
  int64_t LowerMedian(int64_t own) const;

  consensus::Instant boot_;
  int64_t wall_us_;
  bool refused_ = false;
  // Holds each peer's offset from the local boot clock, which a step of the local wall clock does
  // not change. Silent stores are kept, or else the remaining ones alone would decide the time.
  std::map<consensus::StoreId, int64_t> peers_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_REPLICA_VERSION_CLOCK_H_
