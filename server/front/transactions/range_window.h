// Says how much work of new commits a node may have under way in one range [T-109].
//
// This is a delay-based congestion window. It grows while votes come within a target time, and
// shrinks in proportion while they come later. So the queue stands at the coordinator, where it
// costs nothing, and not in the ranges. Work is counted in the units of fair_queue.h. This is a
// plain value.

#ifndef RASPUTIN_SERVER_FRONT_TRANSACTIONS_RANGE_WINDOW_H_
#define RASPUTIN_SERVER_FRONT_TRANSACTIONS_RANGE_WINDOW_H_

#include <chrono>
#include <cstdint>

#include "server/front/ports/ports.h"

namespace rasputin::server {

class RangeWindow {
 public:
  // The ranges in which a node has work share this much without having earned it.
  static constexpr int64_t kSharedCost = 512;
  // This is well below the wait at which a store refuses requests (FairOptions::wait_max).
  static constexpr Duration kTargetMin = std::chrono::milliseconds(200);
  // A lock of this age is reported to a lock resolver [T-13].
  static constexpr Duration kTargetMax = std::chrono::seconds(1);

  // An idle range has room for any cost. `busy_ranges` counts the windows that are not idle.
  bool HasRoom(int64_t busy_ranges) const { return held_ < Size(busy_ranges); }
  int64_t Size(int64_t busy_ranges) const;
  bool is_idle() const { return held_ == 0; }

  void Take(int64_t cost) { held_ += cost; }
  void Return(int64_t cost);
  // Learns from a vote on work that is still held. The window grows only if it `is_wanted` or half
  // full, because otherwise the vote does not show that the range could do more.
  void OnVote(int64_t cost, Duration took, uint64_t leader, bool is_wanted, int64_t busy_ranges);
  // The range has refused work, or has not answered.
  void OnFailure(int64_t cost);

 private:
  int64_t held_ = 0;
  int64_t earned_ = 0;  // It counts in fractions of a unit.
  // The fastest vote of this leader raises the target for a range that is far away.
  uint64_t leader_ = 0;
  Duration fastest_ = kTargetMax;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_TRANSACTIONS_RANGE_WINDOW_H_
