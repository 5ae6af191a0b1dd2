// Converts between versions and durations.
//
// The functions are pure.

#ifndef RASPUTIN_SERVER_FRONT_HISTORY_VERSION_TIME_H_
#define RASPUTIN_SERVER_FRONT_HISTORY_VERSION_TIME_H_

#include <algorithm>
#include <chrono>
#include <cstdint>

namespace rasputin::server {

// Versions rise by one in this time [T-1].
using VersionTicks = std::chrono::duration<int64_t, std::ratio<1, 65'536'000>>;

// Returns by how much versions rise in a time of at most a year, rounded up.
inline uint64_t VersionsIn(std::chrono::nanoseconds time) {
  const auto whole = std::chrono::floor<std::chrono::milliseconds>(time);
  return (whole + std::chrono::ceil<VersionTicks>(time - whole)).count();
}

// Returns the time from one version to another, rounded up. It is zero if `to` is not later, and at
// most about 139 years.
inline std::chrono::nanoseconds TimeBetween(uint64_t from, uint64_t to) {
  const VersionTicks ticks(to <= from ? 0 : std::min(to - from, uint64_t{1} << 58));
  const auto whole = std::chrono::floor<std::chrono::milliseconds>(ticks);
  return whole + std::chrono::ceil<std::chrono::nanoseconds>(ticks - whole);
}

inline uint64_t WholeMs(std::chrono::nanoseconds time) {
  return std::chrono::ceil<std::chrono::milliseconds>(time).count();
}

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_HISTORY_VERSION_TIME_H_
