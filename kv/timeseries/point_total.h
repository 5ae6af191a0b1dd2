// Adds up the last values of the series of one point, without those that have fallen silent.
//
// Only the group's newest value says which have, and any range may hold it. So the values are kept
// apart by the second until which they count. The class is thread-compatible.

#ifndef RASPUTIN_KV_TIMESERIES_POINT_TOTAL_H_
#define RASPUTIN_KV_TIMESERIES_POINT_TOTAL_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "kv/timeseries/levels.h"

namespace rasputin::kv {

// A value counts for totals this long. Prometheus looks back 5 minutes too.
inline uint64_t TotalWindowMs(const CellLevels& levels) {
  return std::max<uint64_t>(5 * 60 * 1000, levels.IntervalMs(0));
}

// Rounds up, so that a window has 300 different ends.
inline uint64_t RoundInWindow(uint64_t time_ms, uint64_t window_ms) {
  const uint64_t unit_ms = window_ms / 300;
  return (time_ms + unit_ms - 1) / unit_ms * unit_ms;
}

class PointTotal {
 public:
  // See storage::v1::TotalPart.
  struct Part {
    uint64_t valid_until_ms = 0;
    double sum = 0;
    uint64_t series = 0;
  };

  // The group has a value of this time.
  void Advance(uint64_t time_ms) {
    if (time_ms <= newest_ms_) return;
    newest_ms_ = time_ms;
    parts_.erase(parts_.begin(), FirstFrom(time_ms));
  }

  void Add(const Part& part) {
    if (part.valid_until_ms < newest_ms_) return;
    const auto place = FirstFrom(part.valid_until_ms);
    if (place == parts_.end() || place->valid_until_ms != part.valid_until_ms) {
      parts_.insert(place, part);
    } else {
      place->sum += part.sum;
      place->series += part.series;
    }
  }

  uint64_t newest_ms() const { return newest_ms_; }
  // These all count at `newest_ms`.
  const std::vector<Part>& parts() const { return parts_; }
  size_t HeapBytes() const { return parts_.capacity() * sizeof(Part); }

 private:
  std::vector<Part>::iterator FirstFrom(uint64_t time_ms) {
    return std::partition_point(parts_.begin(), parts_.end(), [time_ms](const Part& part) {
      return part.valid_until_ms < time_ms;
    });
  }

  uint64_t newest_ms_ = 0;
  std::vector<Part> parts_;  // Their times ascend.
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TIMESERIES_POINT_TOTAL_H_
