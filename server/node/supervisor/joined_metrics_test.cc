// Tests that the metrics of several stores become one valid page.

#include "server/node/supervisor/joined_metrics.h"

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace rasputin::server {
namespace {

TEST(JoinedMetrics, KeepsEachMetricTogetherAndLabelsItsSeries) {
  const std::string a = "# HELP a Text.\n# TYPE a gauge\na 1\n";
  const std::string h = "# TYPE h histogram\nh_bucket{le=\"+Inf\",c=\"x {y\"} 2\nh_sum{} 3\n";
  EXPECT_THAT(JoinMetrics({{1, a}, {2, std::nullopt}, {3, h + a}}),
              testing::EndsWith("rasputin_store_up{store_number=\"1\"} 1\n"
                                "rasputin_store_up{store_number=\"2\"} 0\n"
                                "rasputin_store_up{store_number=\"3\"} 1\n"
                                "# HELP a Text.\n# TYPE a gauge\n"
                                "a{store_number=\"1\"} 1\n"
                                "a{store_number=\"3\"} 1\n"
                                "# TYPE h histogram\n"
                                "h_bucket{store_number=\"3\",le=\"+Inf\",c=\"x {y\"} 2\n"
                                "h_sum{store_number=\"3\"} 3\n"));
}

}  // namespace
}  // namespace rasputin::server
