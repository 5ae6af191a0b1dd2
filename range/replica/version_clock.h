// Gives versions: hybrid timestamps of 48 bits of wall milliseconds and 16 of a fraction [T-1].
//
// A store alone cannot tell a wrong clock from one that was just corrected, so the local wall clock
// is compared with those of other stores. Without peers, the first reading is trusted and jumps of
// more than 60 s against the boot clock are ignored. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_REPLICA_VERSION_CLOCK_H_
#define RASPUTIN_RANGE_REPLICA_VERSION_CLOCK_H_

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "consensus/core/types.h"

namespace rasputin::range {

class VersionClock {
 public:
  // The local clock is followed while it is this close to the median or, without peers, jumps by no
  // more than this.
  static constexpr int64_t kJumpMaxUs = 60'000'000;
  // This takes its place while the clocks of two peers are well known [T-2].
  static constexpr int64_t kToleranceUs = 1'000'000;

  explicit VersionClock(const consensus::ClockReading& now)
      : boot_(now.boot), wall_us_(now.wall_us) {}

  // Records that the wall clock of `peer` showed `wall_us` when the local boot clock showed `boot`.
  // Network delay makes the peer seem behind. Times of 0 or beyond 48 bits of milliseconds are
  // ignored.
  void OnPeer(consensus::StoreId peer, consensus::Instant boot, uint64_t wall_us);

  // Takes a reading. If the local clock is more than tolerance_us() from the lower median of all
  // clocks, that median is used instead. The lower one is chosen because a clock that is ahead
  // raises a range's versions for good, while one that is behind does no lasting harm.
  //
  // Returns the difference in microseconds when the local clock is first rejected, and 0 otherwise.
  // Without peers, later readings are compared with the time that this clock shows.
  int64_t Observe(const consensus::ClockReading& now);

  // Returns a version above `floor` and not before the wall time observed last.
  uint64_t Next(uint64_t floor) const;

  // Returns the time observed last as a version.
  uint64_t Now() const { return Next(0); }
  // Returns the highest version at which a range may vote or be closed [T-2].
  uint64_t Limit() const;
  // Returns the time of the fastest known clock, but at most Limit().
  uint64_t Fastest() const;

  int64_t wall_us() const { return wall_us_; }
  int64_t tolerance_us() const { return best_.size() >= 2 ? kToleranceUs : kJumpMaxUs; }

 private:
  // An *offset* is a wall clock's distance from the local boot clock. A step of the local wall
  // clock does not change those of peers. A delay makes an offset too low, but never too high.
  struct Peer {
    consensus::Instant heard;
    int64_t latest = 0;
    // The highest offset of the last full period. With it, the clock is *well known*.
    std::optional<int64_t> best;
    int64_t best_of_period = 0;
    consensus::Instant period_ends;
  };

  void SortOffsets(consensus::Instant now);
  // Returns the offset to use if the local clock has the offset `own`. There must be peers.
  int64_t Judge(int64_t own) const;

  consensus::Instant boot_;
  int64_t wall_us_;
  bool refused_ = false;
  // Silent stores are kept, or else the remaining ones alone would decide the time.
  std::map<consensus::StoreId, Peer> peers_;
  // These offsets are sorted. The last two lists cover the well known peers that were heard lately.
  std::vector<int64_t> all_;
  std::vector<int64_t> latest_;
  std::vector<int64_t> best_;
  consensus::Instant sorted_until_ = consensus::Instant::max();
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_REPLICA_VERSION_CLOCK_H_
