// Estimates how many different values a label has, and says when a metric is worth a warning.
//
// The sketch keeps the smallest hashes of the values ("k minimum values"), so the sketches of
// several ranges can be joined. It is exact below 256 values, and beyond them usually within 7%.
// The code is deterministic, and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_PORTS_VALUE_SKETCH_H_
#define RASPUTIN_SERVER_FRONT_PORTS_VALUE_SKETCH_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "absl/strings/string_view.h"

namespace rasputin::server {

class ValueSketch {
 public:
  // The hash is FNV-1a with the last step of SplitMix64. All nodes must agree on it.
  void Add(absl::string_view value) {
    uint64_t hash = 14695981039346656037U;
    for (const char byte : value) hash = (hash ^ static_cast<uint8_t>(byte)) * 1099511628211U;
    hash = (hash ^ hash >> 30) * 0xbf58476d1ce4e5b9;
    hash = (hash ^ hash >> 27) * 0x94d049bb133111eb;
    AddHash(static_cast<uint32_t>(hash >> 32));
  }

  void AddHash(uint32_t hash) {
    if (hashes_.size() == kHashes && hash >= hashes_.back()) return;
    const auto place = std::lower_bound(hashes_.begin(), hashes_.end(), hash);
    if (place != hashes_.end() && *place == hash) return;
    hashes_.insert(place, hash);
    if (hashes_.size() > kHashes) hashes_.pop_back();
  }

  uint64_t Estimate() const {
    return hashes_.size() < kHashes ? hashes_.size()
                                    : (uint64_t{kHashes - 1} << 32) / hashes_.back();
  }
  const std::vector<uint32_t>& hashes() const { return hashes_; }

 private:
  static constexpr size_t kHashes = 256;

  std::vector<uint32_t> hashes_;  // They ascend.
};

// A metric is worth a warning from this many live series on, or from this many values of one label.
struct SeriesWarning {
  explicit SeriesWarning(uint64_t series_max)
      : series(series_max - series_max / 5), values(std::max<uint64_t>(series_max / 20, 10'000)) {}
  // A metric with fewer series is worth none.
  uint64_t least_series() const { return std::min(series, values); }

  uint64_t series;
  uint64_t values;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_PORTS_VALUE_SKETCH_H_
