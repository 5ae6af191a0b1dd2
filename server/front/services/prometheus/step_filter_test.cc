// Filters series. The tests with a real Prometheus show that its answers stay the same.

#include "server/front/services/prometheus/step_filter.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/base/casts.h"
#include "prometheus/remote.pb.h"

namespace rasputin::server {
namespace {

// Returns the seconds that remain of a counter, which is scraped every 10 s and reset at 4,500 s.
std::vector<uint64_t> KeptSeconds(const std::string& function, int64_t range_s, size_t batch) {
  prometheus::ReadHints hints;
  hints.set_func(function);
  hints.set_step_ms(1'000'000);
  hints.set_range_ms(range_s * 1000);
  hints.set_start_ms(4'000'000 - (range_s == 0 ? 300 : range_s) * 1000);
  hints.set_end_ms(5'000'000);
  StepFilter filter = *StepFilter::For(hints);
  std::vector<uint64_t> kept;
  std::vector<SeriesPoint> points;
  for (uint64_t second = 3005; second <= 5995; second += 10) {
    points.push_back({second * 1000, absl::bit_cast<uint64_t>(static_cast<double>(second % 4500))});
    if (points.size() < batch && second < 5995) continue;
    filter.Filter(second == 5995, &points);
    for (const SeriesPoint& point : points) kept.push_back(point.time_ms / 1000);
    points.clear();
  }
  return kept;
}

TEST(StepFilter, KeepsWhatEachFunctionLooksAtHoweverThePointsAreDivided) {
  using Seconds = std::vector<uint64_t>;
  for (const size_t batch : {1, 7, 1000}) {
    EXPECT_EQ(KeptSeconds("sum", 0, batch), (Seconds{3995, 4995}));
    EXPECT_EQ(KeptSeconds("rate", 1000, batch), (Seconds{3005, 3995, 4005, 4495, 4505, 4995}));
    EXPECT_EQ(KeptSeconds("max_over_time", 1000, batch), (Seconds{3005, 3995, 4005, 4495, 4995}));
    EXPECT_EQ(KeptSeconds("sum_over_time", 30, batch),
              (Seconds{3975, 3985, 3995, 4975, 4985, 4995}));
  }
}

}  // namespace
}  // namespace rasputin::server
