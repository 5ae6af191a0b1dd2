// Checks the counting of metrics and labels from the pages of a pass.

#include "server/front/services/timeseries/metric_census.h"

#include <string>

#include "absl/strings/str_cat.h"
#include "api/timeseries/series.h"
#include "gtest/gtest.h"
#include "kv/format/item_key.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"

namespace rasputin::server {
namespace {

std::string SeriesOfUser(const std::string& metric, int user) {
  timeseries::v1::Cell cell;
  cell.set_metric(metric);
  for (const char* label : {"a", "b", "c", "zone"}) (*cell.mutable_labels())[label] = "x";
  (*cell.mutable_labels())["user"] = absl::StrCat(user);
  return *api::SeriesKey(cell);
}

TEST(SharedMetrics, AreThoseWithinWhichABoundLies) {
  EXPECT_EQ(SharedMetrics("", ""), MetricNames());
  EXPECT_EQ(SharedMetrics("b", kv::ItemKey("c")), MetricNames());
  EXPECT_EQ(SharedMetrics(SeriesOfUser("a", 1), SeriesOfUser("c", 1)),
            MetricNames({kv::ItemKey("a"), kv::ItemKey("c")}));
}

TEST(MetricCensus, FindsTheLabelWithMostValuesOverPages) {
  MetricCensus census({});
  for (int first = 0; first < 20'000; first += 500) {
    storage::v1::TimeseriesPage page;
    for (int i = 0; i < 500; ++i) page.add_live_series(SeriesOfUser("hits", first + i));
    page.add_metric_counts()->set_metric(kv::ItemKey("hits"));
    page.mutable_metric_counts(0)->set_series(first + 1);
    census.Take(page);
  }
  const MetricCensus::Metric hits = census.Finish().at(kv::ItemKey("hits"));
  EXPECT_EQ(hits.series, 20'000U);
  EXPECT_EQ(hits.labels.size(), 3U);
  EXPECT_NEAR(hits.labels.at(kv::ItemKey("user")).Estimate(), 20'000, 3000);
  EXPECT_EQ(census.seen().Of(kv::ItemKey("hits")).series, 19'501U);
}

TEST(MetricCensus, KeepsTheLargestAndTheSharedMetrics) {
  MetricCensus census({kv::ItemKey("0")});
  storage::v1::TimeseriesPage page;
  page.add_live_series(SeriesOfUser("0", 1));
  for (int metric = 100; metric < 300; ++metric) {
    for (int user = 0; user < (metric == 101 ? 3 : 2); ++user)
      page.add_live_series(SeriesOfUser(absl::StrCat(metric), user));
  }
  census.Take(page);
  const MetricCensus::Metrics metrics = census.Finish();
  EXPECT_EQ(metrics.size(), kv::kCountedMetricsMax);
  EXPECT_EQ(metrics.at(kv::ItemKey("0")).series, 1U);
  EXPECT_EQ(metrics.at(kv::ItemKey("101")).labels.at(kv::ItemKey("user")).Estimate(), 3U);
}

}  // namespace
}  // namespace rasputin::server
