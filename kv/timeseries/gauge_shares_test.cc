// Checks the sum of the processes that share a gauge.

#include "kv/timeseries/gauge_shares.h"

#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"

namespace rasputin::kv {
namespace {

class GaugeSharesTest : public testing::Test {
 protected:
  // The times are seconds. Returns the sum and its time.
  std::string Report(uint64_t process, uint64_t time, std::optional<double> value,
                     uint64_t start = 0) {
    GaugeShares shares(encoded_);
    const GaugeShares::Report report{process, start * 1000, time * 1000, value};
    shares.ForgetAfterOutage(report);
    const auto sum = shares.Take(report);
    encoded_ = shares.Encode();
    if (!sum.has_value()) return "nothing";
    return absl::StrCat(sum->value.has_value() ? absl::StrCat(*sum->value) : "end", "@",
                        sum->time_ms / 1000, sum->is_guessed ? "?" : "");
  }

  std::string encoded_;
};

TEST_F(GaugeSharesTest, TheLastSumHasAllProcessesInAnyOrderOfArrival) {
  EXPECT_EQ(Report(1, 103, 10), "10@103");
  EXPECT_EQ(Report(2, 101, 20), "30@103");
  EXPECT_EQ(Report(2, 101, 20), "nothing");
  EXPECT_EQ(Report(2, 161, 25), "35@161");
  EXPECT_EQ(Report(2, 131, 22), "32@131");
  EXPECT_EQ(Report(1, 163, -5), "20@163");
  EXPECT_EQ(Report(2, 146, 23), "18@146?");
}

TEST_F(GaugeSharesTest, SlowSendersAreSummedOnceTheirIntervalIsKnown) {
  Report(1, 1000, 100);
  Report(2, 1600, 10);
  Report(1, 2200, 100);
  EXPECT_EQ(Report(2, 2800, 10), "110@2800");
  EXPECT_EQ(Report(1, 3400, 100), "110@3400");
}

TEST_F(GaugeSharesTest, AnOutageIsNoInterval) {
  for (const uint64_t time : {100, 160, 9000}) Report(1, time, 100);
  EXPECT_EQ(Report(2, 9200, 10), "10@9200");
}

TEST_F(GaugeSharesTest, AProcessLeavesAfterTwoMissedReportsAndCanReturn) {
  Report(1, 100, 10);
  Report(1, 120, 10);
  EXPECT_EQ(Report(2, 160, 1), "11@160");
  EXPECT_EQ(Report(2, 162, 1), "1@162");
  EXPECT_EQ(Report(1, 170, 10), "11@170");
}

TEST_F(GaugeSharesTest, ASuccessorReplacesOnlyAProcessThatIsOverdue) {
  Report(1, 100, 50);
  Report(2, 104, 7);
  EXPECT_EQ(Report(3, 165, 51, /*start=*/105), "58@165");
}

TEST_F(GaugeSharesTest, SlowSendersAddUpOnceTheirIntervalIsKnown) {
  for (const uint64_t time : {1000, 1600}) {
    Report(1, time, 1);
    Report(2, time + 300, 2);
  }
  EXPECT_EQ(Report(1, 2200, 1), "3@2200");
}

TEST_F(GaugeSharesTest, TheSeriesEndsWithItsLastProcess) {
  Report(1, 100, 1);
  Report(2, 100, 2);
  EXPECT_EQ(Report(1, 110, std::nullopt), "2@110");
  EXPECT_EQ(Report(2, 110, std::nullopt), "end@110");
}

TEST_F(GaugeSharesTest, TheStateIsBoundedAndShrinks) {
  Report(0, 100, 1);
  const std::string one = encoded_;
  for (uint64_t process = 1; process < 1100; ++process) Report(process, 100, 1);
  EXPECT_EQ(encoded_.size(), GaugeShares::kSharesMax * one.size());
  Report(0, 2000, 1);
  EXPECT_EQ(encoded_.size(), one.size());
}

}  // namespace
}  // namespace rasputin::kv
