// A histogram of durations whose buckets its owner chooses, for metrics that imitate another
// program's.
//
// Recording is two relaxed atomics. The class is thread-safe.

#ifndef RASPUTIN_SERVER_TELEMETRY_METRICS_BUCKET_HISTOGRAM_H_
#define RASPUTIN_SERVER_TELEMETRY_METRICS_BUCKET_HISTOGRAM_H_

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "consensus/core/types.h"

namespace rasputin::server {

// These are the upper bounds of etcd's buckets, in microseconds.
inline constexpr int64_t kEtcdCallBoundsUs[] = {5'000,     10'000,    25'000,    50'000,
                                                100'000,   250'000,   500'000,   1'000'000,
                                                2'500'000, 5'000'000, 10'000'000};
inline constexpr int64_t kEtcdDiskBoundsUs[] = {1'000,     2'000,     4'000,     8'000,    16'000,
                                                32'000,    64'000,    128'000,   256'000,  512'000,
                                                1'024'000, 2'048'000, 4'096'000, 8'192'000};
inline constexpr int64_t kEtcdRoundTripBoundsUs[] = {
    100,    200,    400,     800,     1'600,   3'200,   6'400,     12'800,
    25'600, 51'200, 102'400, 204'800, 409'600, 819'200, 1'638'400, 3'276'800};

class BucketHistogram {
 public:
  static constexpr size_t kBoundsMax = 16;

  // The bounds ascend, and must outlive the object.
  explicit BucketHistogram(absl::Span<const int64_t> bounds_us);

  void Record(consensus::Duration duration);
  // Adds the observations of a histogram with the same bounds.
  void Add(const BucketHistogram& other);
  // Appends its series in the text format 0.0.4. `labels` is empty or like `To="2"`.
  void Render(absl::string_view name, absl::string_view labels, std::string* text) const;

 private:
  const absl::Span<const int64_t> bounds_us_;
  // The entry behind that of the last bound counts all longer durations.
  std::array<std::atomic<uint64_t>, kBoundsMax + 1> counts_{};
  std::atomic<uint64_t> sum_ns_{0};
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_TELEMETRY_METRICS_BUCKET_HISTOGRAM_H_
