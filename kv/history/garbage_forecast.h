// Predicts when a pass over a range's history rows, or over its data rows, is worth its cost.
//
// It sums up the rows by the version at which they end. Writes and passes feed it. It lives only in
// memory and decides nothing that replicas must agree on. Not thread-safe.

#ifndef RASPUTIN_KV_HISTORY_GARBAGE_FORECAST_H_
#define RASPUTIN_KV_HISTORY_GARBAGE_FORECAST_H_

#include <algorithm>
#include <cstdint>
#include <map>

#include "kv/format/key.h"

namespace rasputin::kv {

// Returns the work of stepping over a row of this size. A small row counts as one step.
constexpr uint64_t StepsOf(uint64_t row_bytes) { return 1 + row_bytes / 1024; }

// Rounds a version above `horizon` up, by at most 64 ms or an eighth of their distance. All the
// ends within a day thus fall on fewer than 300 values.
constexpr uint64_t RoundUpEnd(uint64_t end, uint64_t horizon) {
  uint64_t grain = VersionAfter(0, 64);
  while (grain <= (end - horizon) / 16) grain *= 2;
  return end | (grain - 1);
}

class GarbageForecast {
 public:
  // Counts a row that becomes garbage when the horizon, which is still below `end`, reaches it.
  void AddEnding(uint64_t end, uint64_t horizon, uint64_t steps) {
    while (!ending_.empty() && ending_.begin()->first <= horizon) {
      ended_ += ending_.begin()->second;
      ending_.erase(ending_.begin());
    }
    ending_[RoundUpEnd(end, horizon)] += steps;
    cost_ += steps;
  }
  // Counts a row that never ends, but that a pass must step over.
  void AddLasting(uint64_t steps) { cost_ += steps; }

  // Counts the rows that `other` has counted.
  void Add(const GarbageForecast& other) {
    for (const auto& [end, steps] : other.ending_) ending_[end] += steps;
    ended_ += other.ended_;
    cost_ += other.cost_;
  }

  // Forgets all rows. A pass is then due until Complete is called.
  void Reset() { *this = GarbageForecast(); }
  // Notes that all rows were counted when the range had this floor.
  void Complete(uint64_t floor) { completed_at_ = std::max<uint64_t>(floor, 1); }

  // A pass is due when a quarter of its steps would find garbage, so its cost is in proportion to
  // the writes. Less garbage waits for a time that grows with the cost.
  bool IsDue(uint64_t horizon, uint64_t floor) const {
    if (completed_at_ == 0) return true;
    uint64_t garbage = ended_;
    for (auto it = ending_.begin(); it != ending_.end() && it->first <= horizon; ++it) {
      garbage += it->second;
    }
    if (garbage == 0) return false;
    return 4 * garbage >= cost_ || floor >= VersionAfter(completed_at_, WaitMs());
  }
  uint64_t WaitMs() const { return std::min(cost_ * kWaitPerStepMs, kWaitMsMax); }

 private:
  // A step takes about a microsecond, so such passes take 0.01% of the time.
  static constexpr uint64_t kWaitPerStepMs = 10;
  // The 80 million small rows of a large range would otherwise keep their garbage for nine days.
  static constexpr uint64_t kWaitMsMax = 24 * 3'600'000;

  std::map<uint64_t, uint64_t> ending_;  // Maps rounded ends to steps.
  uint64_t ended_ = 0;                   // The steps of rows that the horizon has passed.
  uint64_t cost_ = 0;                    // The steps of a whole pass.
  uint64_t completed_at_ = 0;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_HISTORY_GARBAGE_FORECAST_H_
