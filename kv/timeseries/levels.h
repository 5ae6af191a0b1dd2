// Says which level holds the values of a time, and when they leave it [C-14].
//
// Times are milliseconds since 1970, at most kCellTimeMaxMs. The class is a view of a command's
// levels, which must outlive it.

#ifndef RASPUTIN_KV_TIMESERIES_LEVELS_H_
#define RASPUTIN_KV_TIMESERIES_LEVELS_H_

#include <algorithm>
#include <cstdint>

#include "api/timeseries/histogram.h"
#include "rasputin/storage/v1/timeseries.pb.h"

namespace rasputin::kv {

inline constexpr int kCellLevelsMax = 8;
inline constexpr uint64_t kCellTimeMaxMs = uint64_t{1} << 48;
inline constexpr uint64_t kNeverMs = ~uint64_t{0};
// Values may be this far ahead of the command that records them.
inline constexpr uint64_t kCellAheadMaxMs = 10 * 60 * 1000;

class CellLevels {
 public:
  using List = google::protobuf::RepeatedPtrField<storage::v1::CellLevel>;

  explicit CellLevels(const List& levels) : levels_(levels) {}

  // The other functions rely on this.
  bool AreValid() const {
    uint64_t interval_ms = 1;
    uint32_t joined = 1;
    for (const storage::v1::CellLevel& level : levels_) {
      if (level.interval_ms() % interval_ms != 0 || level.buckets_joined() % joined != 0)
        return false;
      interval_ms = level.interval_ms();
      joined = level.buckets_joined();
      if (interval_ms == 0 || joined == 0) return false;
    }
    return size() >= 1 && size() <= kCellLevelsMax && interval_ms <= kCellTimeMaxMs &&
           joined <= api::kBucketsJoinedMax;
  }

  int size() const { return levels_.size(); }
  int last() const { return size() - 1; }
  uint64_t IntervalMs(int level) const { return levels_[level].interval_ms(); }
  uint32_t BucketsJoined(int level) const { return levels_[level].buckets_joined(); }
  uint64_t StartOf(int level, uint64_t time_ms) const {
    return time_ms - time_ms % IntervalMs(level);
  }

  // Returns whether a cell of this level can begin at that time and have such buckets.
  bool Fits(uint32_t level, uint64_t start_ms, uint32_t buckets_joined) const {
    const auto index = static_cast<int>(level);
    return level < static_cast<uint32_t>(size()) && start_ms <= kCellTimeMaxMs &&
           StartOf(index, start_ms) == start_ms && BucketsJoined(index) % buckets_joined == 0;
  }

  // Returns when the values of `time_ms` leave the level. All cells that go into one cell of the
  // next level leave together, so that cell is usually written once.
  uint64_t DueMs(int level, uint64_t time_ms) const {
    const uint64_t keep_ms = levels_[level].keep_ms();
    if (keep_ms == 0 || keep_ms > kCellTimeMaxMs || time_ms == kNeverMs) return kNeverMs;
    const int next = std::min(level + 1, last());
    return StartOf(next, time_ms) + IntervalMs(next) + keep_ms;
  }

  // Returns the first level, from `level` on, that still keeps `time_ms`, or else size().
  int LevelFor(uint64_t time_ms, uint64_t now_ms, int level = 0) const {
    while (level < size() && DueMs(level, time_ms) <= now_ms) ++level;
    return level;
  }

 private:
  const List& levels_;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TIMESERIES_LEVELS_H_
