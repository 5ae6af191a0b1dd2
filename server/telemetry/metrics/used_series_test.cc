// Tests when a series appears.

#include "server/telemetry/metrics/used_series.h"

#include <chrono>
#include <string>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "server/telemetry/metrics/metrics.h"
#include "server/telemetry/metrics/request_metrics.h"

namespace rasputin::server {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

class UsedSeriesTest : public ::testing::Test {
 protected:
  std::string Page() { return used_.Filter(registry_.Render()); }

  MetricsRegistry registry_;
  UsedSeries used_;
};

TEST_F(UsedSeriesTest, AMethodAppearsWithAllItsBucketsAtItsFirstCall) {
  Counter* calls = AddRequestCounter(&registry_, "KvService/Get", 0);
  Histogram* seconds = AddRequestHistogram(&registry_, "KvService/Get");
  AddRequestCounter(&registry_, "KvService/GetMore", 0);
  AddRequestHistogram(&registry_, "KvService/GetMore");
  AddRequestHistogram(&registry_, "KvService/Cas");
  EXPECT_EQ(Page(), "");

  calls->Increment();
  seconds->Record(std::chrono::milliseconds(1));
  MetricsRegistry expected;
  AddRequestCounter(&expected, "KvService/Get", 0)->Increment();
  AddRequestHistogram(&expected, "KvService/Get")->Record(std::chrono::milliseconds(1));
  EXPECT_EQ(Page(), expected.Render());
}

TEST_F(UsedSeriesTest, AFeatureBringsItsCountersOfErrorsAtZero) {
  registry_.AddCounter("rasputin_txn_refused_total", "Refused.");
  registry_.AddCounter("rasputin_object_put_bytes_total", "Bytes.");
  registry_.AddCounter("rasputin_txn_one_range_total", "Done.")->Add(10);
  EXPECT_THAT(Page(), HasSubstr("\nrasputin_txn_refused_total 0\n"));
  EXPECT_THAT(Page(), Not(HasSubstr("object")));
}

TEST_F(UsedSeriesTest, AGaugeStaysWhenItReturnsToZero) {
  double value = 0;
  registry_.AddGauge("rasputin_async_window_seconds", "Age.", [&value] { return value; });
  EXPECT_EQ(Page(), "");
  value = 0.001;
  EXPECT_EQ(Page(), registry_.Render());
  value = 0;
  EXPECT_EQ(Page(), registry_.Render());
}

TEST_F(UsedSeriesTest, WatchedAndUnknownSeriesAreAlwaysShown) {
  registry_.AddCounter("rasputin_async_lost_total", "Lost.");
  registry_.AddCounter("rasputin_protocol_events_total", "Events.", "type=\"value-lost\"");
  registry_.AddCounter("rasputin_something_new_total", "New.");
  registry_.AddCounter("process_cpu_seconds_total", "Time.");
  const std::string always = registry_.Render();
  registry_.AddCounter("rasputin_async_waited_total", "Waited.");
  registry_.AddCounter("rasputin_protocol_events_total", "Events.", "type=\"abdicated\"");
  EXPECT_EQ(Page(), always);
}

}  // namespace
}  // namespace rasputin::server
