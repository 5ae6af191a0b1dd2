// Tables of the times at which cells appear as samples.

#include "server/front/services/prometheus/sample_times.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"

namespace rasputin::server {
namespace {

// All times are seconds. Each sample is shown with the number of cells that it includes.
std::string ShowTimes(std::vector<CellTimes> cells, Course course, uint64_t first, uint64_t last,
                      uint64_t range, uint64_t now = 1'000'000) {
  for (CellTimes& cell : cells)
    cell = {cell.start_ms * 1000, cell.interval_ms * 1000, cell.newest_ms * 1000,
            cell.ended_ms * 1000};
  std::string text;
  for (const SampleTime& time : ChooseSampleTimes(
           cells, course, {first * 1000, last * 1000, range * 1000}, now * 1000, 100)) {
    absl::StrAppend(
        &text, text.empty() ? "" : " ", time.time_ms / 1000, "=",
        time.is_end ? "end" : absl::StrCat(static_cast<double>(time.cell) + time.share));
  }
  return text;
}

TEST(SampleTimes, ExportsOfEachMinuteGetSamplesBetweenThemOnlyForShortBrackets) {
  const std::vector<CellTimes> cells = {{1000, 10, 1005}, {1060, 10, 1065}, {1120, 10, 1125}};
  EXPECT_EQ(ShowTimes(cells, Course::kCumulative, 0, 2000, 300), "1005=1 1065=2 1125=3");
  EXPECT_EQ(ShowTimes(cells, Course::kCumulative, 1030, 1100, 60), "1035=1.5 1065=2 1095=2.5");
  EXPECT_EQ(ShowTimes(cells, Course::kGauge, 1030, 1100, 60), "1065=2");
}

TEST(SampleTimes, ALongCellIsSpreadFromTheCellBeforeIt) {
  const std::vector<CellTimes> cells = {{3600, 3600, 7140}, {7200, 3600, 10740}};
  EXPECT_EQ(ShowTimes(cells, Course::kCumulative, 7000, 11000, 1800),
            "7140=1 8040=1.25 8940=1.5 9840=1.75 10740=2");
  EXPECT_EQ(ShowTimes(cells, Course::kGauge, 8900, 9100, 0), "8940=1.5 9090=1.54167");
}

TEST(SampleTimes, AGaugeDoesNotShowItsOldValueInALongCellAfterAPause) {
  EXPECT_EQ(ShowTimes({{0, 300, 240}, {3600, 300, 3880}}, Course::kGauge, 3000, 4000, 0),
            "3600=2 3740=2 3880=2");
}

TEST(SampleTimes, TheGrowthInAFirstLongCellShowsAlsoInLongBrackets) {
  EXPECT_EQ(ShowTimes({{3600, 3600, 6600}}, Course::kCumulative, 0, 30000, 21600), "3600=0 6600=1");
}

TEST(SampleTimes, OnlyDeltasStandStillAroundAPauseAndNeverBeyondNow) {
  const std::vector<CellTimes> cells = {{1000, 10, 1000}};
  EXPECT_EQ(ShowTimes(cells, Course::kCumulative, 800, 2000, 300), "1000=1");
  EXPECT_EQ(ShowTimes(cells, Course::kDeltas, 800, 2000, 300),
            "820=0 880=0 940=0 1000=1 1060=1 1120=1 1180=1 1240=1 1300=1");
  EXPECT_EQ(ShowTimes(cells, Course::kDeltas, 900, 2000, 300, 1150), "940=0 1000=1 1060=1 1120=1");
  EXPECT_EQ(ShowTimes(cells, Course::kDeltas, 900, 2000, 300, 1100), "940=0 1000=1");
}

TEST(SampleTimes, NothingLiesBetweenTheEndOfASeriesAndItsNextCell) {
  const std::vector<CellTimes> cells = {{1000, 10, 1000, 1015}, {1090, 10, 1090, 1105}};
  EXPECT_EQ(ShowTimes(cells, Course::kCumulative, 990, 2000, 30),
            "1000=1 1015=end 1090=2 1105=end");
  EXPECT_EQ(ShowTimes(cells, Course::kDeltas, 990, 2000, 300),
            "1000=1 1015=end 1030=1 1090=2 1105=end");
}

TEST(SampleTimes, AHugeCellGivesOnlyOneMoreSampleThanTheLimit) {
  constexpr uint64_t kLong = uint64_t{1} << 47;
  const std::vector<CellTimes> cells = {{0, kLong, kLong - 1}};
  EXPECT_EQ(ChooseSampleTimes(cells, Course::kDeltas, {0, kLong, 1}, kLong, 100).size(), 101u);
}

}  // namespace
}  // namespace rasputin::server
