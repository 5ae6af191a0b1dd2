// Tests the picture that recorders and the merge give together.

#include "server/front/heat/heat_map.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "server/front/heat/testing/heat_bench.h"

namespace rasputin::server {
namespace {

using admin::v1::GetHeatMapRequest;
using admin::v1::HeatRow;
using ::testing::AllOf;
using ::testing::Each;
using ::testing::ElementsAre;
using ::testing::Ge;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Le;
using Map = admin::v1::GetHeatMapResponse;

constexpr uint32_t kHour = 3600;
constexpr uint32_t kDay = 24 * kHour;
constexpr uint32_t kWeek = 7 * kDay;

GetHeatMapRequest Over(uint32_t span_seconds, uint32_t columns = 0) {
  GetHeatMapRequest request;
  request.set_span_seconds(span_seconds);
  request.set_columns(columns);
  return request;
}

// Gives each row as "collection start..end range/ranges: cells".
std::vector<std::string> Rows(const Map& map) {
  std::vector<std::string> rows;
  for (const HeatRow& row : map.rows()) {
    rows.push_back(absl::StrCat(row.collection_id(), " ", row.start_key(), "..", row.end_key(), " ",
                                row.range_id(), "/", row.ranges(), ":"));
    for (const uint32_t cell : row.per_second()) absl::StrAppend(&rows.back(), " ", cell);
  }
  return rows;
}

std::vector<std::string> Events(const Map& map) {
  std::vector<std::string> events;
  for (const admin::v1::HeatEvent& event : map.events()) {
    events.push_back(absl::StrCat((event.at_ms() - HeatBench::kStartMs) / 1000, "s ",
                                  HeatEventKind_Name(event.kind()).substr(16), " ",
                                  event.range_id(), " ", event.other_range_id(), " store ",
                                  event.store_id(), " row ", event.row()));
  }
  return events;
}

// Gives the unknown stores of each column as digits.
std::vector<std::string> Unknown(const Map& map) {
  std::vector<std::string> unknown;
  for (const admin::v1::HeatColumn& column : map.columns()) {
    unknown.emplace_back();
    for (const uint64_t store : column.unknown_store_ids()) absl::StrAppend(&unknown.back(), store);
  }
  return unknown;
}

std::vector<uint64_t> Totals(const Map& map) {
  std::vector<uint64_t> totals(map.columns_size());
  for (const HeatRow& row : map.rows()) {
    for (size_t i = 0; i < totals.size(); ++i) totals[i] += row.per_second(static_cast<int>(i));
  }
  return totals;
}

const HeatRow& RowOf(const Map& map, const std::string& key) {
  return *std::find_if(map.rows().begin(), map.rows().end(), [&key](const HeatRow& row) {
    return row.end_key().empty() || row.end_key() > key;
  });
}

// Holds for every map, whatever the reports were.
void ExpectWellFormed(const Map& map) {
  for (int i = 0; i < map.rows_size(); ++i) {
    const HeatRow& row = map.rows(i);
    ASSERT_EQ(row.per_second_size(), map.columns_size());
    ASSERT_LE(row.start_key().size(), 64u);
    const bool first = i == 0 || map.rows(i - 1).collection_id() != row.collection_id();
    const bool last =
        i + 1 == map.rows_size() || map.rows(i + 1).collection_id() != row.collection_id();
    ASSERT_EQ(row.start_key(), first ? "" : map.rows(i - 1).end_key());
    ASSERT_EQ(row.end_key().empty(), last);
  }
  for (const auto& event : map.events()) ASSERT_LT(event.row(), map.rows().size() + 0u);
}

TEST(HeatMap, AnIdleClusterShowsItsCollectionsAndRanges) {
  HeatBench bench(3);
  bench.Split("m");
  bench.Split("", 5);
  bench.Pass(25'000);
  const Map map = bench.Map();
  EXPECT_THAT(Rows(map), ElementsAre("2 ..m 2/1: 0 0 0", "2 m.. 3/1: 0 0 0", "5 .. 4/1: 0 0 0"));
  EXPECT_THAT(Unknown(map), ElementsAre("", "", ""));
  EXPECT_THAT(Events(map), ElementsAre("0s SPLIT 2 3 store 1 row 1"));
  EXPECT_EQ(map.column_seconds(), 10u);
  EXPECT_EQ(map.columns(0).start_ms(), HeatBench::kStartMs);
}

TEST(HeatMap, TheFirstColumnIsThereAfterASecond) {
  HeatBench bench;
  bench.Pass(3300);
  bench.Start(1);
  bench.ServeFor(1, {{2, 20}});
  EXPECT_THAT(Rows(bench.Map()), ElementsAre("2 .. 2/1: 20"));
  EXPECT_THAT(Unknown(bench.Map()), ElementsAre(""));
}

TEST(HeatMap, NamesARangeItsSplitItsNewLeaderAndItsMerge) {
  HeatBench bench(3);
  const uint64_t hot = bench.Split("h");
  bench.Split("p");
  bench.ServeFor(15, {{hot, 20}});
  const uint64_t right = bench.Split("k");
  bench.ServeFor(18, {{right, 20}});
  bench.Lead(right, 2);
  bench.ServeFor(12, {{right, 20}});
  bench.Merge(hot);
  bench.ServeFor(15, {{hot, 20}});
  // While the two halves are one range, each has half of its load.
  EXPECT_THAT(Rows(bench.Map()),
              ElementsAre("2 ..h 2/1: 0 0 0 0 0 0", "2 h..k 3/1: 10 5 0 0 5 10",
                          "2 k..p 3/1: 10 15 20 20 15 10", "2 p.. 4/1: 0 0 0 0 0 0"));
  EXPECT_THAT(Events(bench.Map()),
              ElementsAre("0s SPLIT 2 3 store 1 row 1", "0s SPLIT 3 4 store 1 row 3",
                          "15s SPLIT 3 5 store 1 row 2", "33s LEADER 5 0 store 2 row 2",
                          "45s MERGE 3 5 store 1 row 2"));
}

TEST(HeatMap, AFormerLeaderKeepsItsLoadWhenTheDirectoryForgetsTheRange) {
  HeatBench bench(2);
  const uint64_t range = bench.Split("m");
  bench.Serve(range, 50);
  bench.Lead(range, 2);
  range::RangeDescriptor merged = *bench.router().Find(2);
  merged.set_generation(9);
  merged.clear_end_key();
  bench.router().Learn(merged);
  bench.Pass(10'000);
  EXPECT_THAT(Rows(bench.Map()), ElementsAre("2 ..m 2/1: 0", "2 m.. 2/1: 5"));
}

TEST(HeatMap, CountsEachMeasure) {
  HeatBench bench;
  bench.Serve(2, 30, 20);
  bench.Pass(10'000);
  std::vector<uint64_t> cells;
  for (int measure = 0; measure <= admin::v1::HeatMeasure_MAX; ++measure) {
    GetHeatMapRequest request;
    request.set_measure(static_cast<admin::v1::HeatMeasure>(measure));
    cells.push_back(Totals(bench.Map(request)).at(0));
  }
  EXPECT_THAT(cells, ElementsAre(5, 3, 2, 3 * HeatBench::kReadBytes, 2 * HeatBench::kWriteBytes));
}

TEST(HeatMap, ASingleRequestIsStillSeenDaysLater) {
  HeatBench bench;
  bench.Split("m");
  bench.Serve(3, 1);
  for (int hour = 0; hour < 72; ++hour) bench.Pass(kHour * 1000);
  const Map map = bench.Map(Over(kWeek, 7));
  EXPECT_THAT(Rows(map), ElementsAre("2 ..m 2/1: 0 0 0", "2 m.. 3/1: 1 0 0"));
}

// Each of `ranges` has some noisy load, of about `reads` in each column.
void ServeNoise(const std::vector<uint64_t>& ranges, int reads, std::mt19937* random,
                HeatBench* bench) {
  for (const uint64_t range : ranges) bench->Serve(range, reads / 2 + (*random)() % (reads + 1));
}

TEST(HeatMap, AHotRangeAmongTenThousandHasItsOwnRowAtEveryResolution) {
  HeatBench bench(3);
  const std::vector<uint64_t> ranges = bench.MakeRanges(10'000);
  for (size_t i = 0; i < ranges.size(); ++i) bench.Lead(ranges[i], 1 + i % 3);
  std::mt19937 random(1);
  for (int column = 0; column < 60; ++column) {
    ServeNoise(ranges, 10, &random, &bench);
    bench.Serve(ranges[4321], 190);  // The range has 0.2% of all load.
    bench.Pass(10'000);
  }
  for (const uint32_t span : {900u, kDay, kWeek}) {
    const Map map = bench.Map(Over(span));
    ExpectWellFormed(map);
    const HeatRow row = RowOf(map, HeatBench::Key(4321));
    EXPECT_EQ(row.range_id(), ranges[4321]) << span;
    EXPECT_EQ(row.ranges(), 1u) << span;
    EXPECT_THAT(row.per_second(), Each(AllOf(Ge(19u), Le(22u)))) << span;
    EXPECT_THAT(Totals(map), Each(AllOf(Ge(9800u), Le(10'300u)))) << span;
    uint32_t covered = 0;
    for (const HeatRow& other : map.rows()) {
      covered += other.ranges();
      // No other row may look hot.
      EXPECT_TRUE(other.range_id() == row.range_id() || other.per_second(0) <= 3 * other.ranges())
          << span << " " << other.ranges();
    }
    EXPECT_EQ(covered, 10'000u);
    EXPECT_EQ(map.rows_size(), 32);
  }
}

TEST(HeatMap, AMovingHotSpotIsAnEvenStaircase) {
  HeatBench bench;
  const std::vector<uint64_t> ranges = bench.MakeRanges(900);
  for (size_t step = 0; step < 90; ++step) {
    for (size_t i = 0; i < 10; ++i) bench.Serve(ranges[10 * step + i], 1000 + 7 * step % 50);
    bench.Pass(10'000);
  }
  const Map map = bench.Map();
  ASSERT_EQ(map.columns_size(), 90);
  for (int column = 0; column < 90; ++column) {
    const auto hottest = std::max_element(map.rows().begin(), map.rows().end(),
                                          [column](const HeatRow& a, const HeatRow& b) {
                                            return a.per_second(column) < b.per_second(column);
                                          });
    EXPECT_NEAR(hottest - map.rows().begin(), column * 32.0 / 90, 1.5);
  }
}

TEST(HeatMap, WhatARestartedStoreServedIsNotKnown) {
  HeatBench bench(2);
  bench.Lead(bench.Split("m"), 2);
  bench.ServeFor(25, {{2, 4}, {3, 8}});
  bench.Start(2);
  bench.ServeFor(15, {{2, 4}, {3, 8}});
  EXPECT_THAT(Rows(bench.Map()), ElementsAre("2 ..m 2/1: 4 4 4 4", "2 m.. 3/1: 0 0 4 8"));
  EXPECT_THAT(Unknown(bench.Map()), ElementsAre("2", "2", "2", ""));
}

TEST(HeatMap, AStoreThatJoinsAndTakesTheLeadDoesNotDoubleTheLoad) {
  HeatBench bench;
  bench.ServeFor(15, {{2, 10}});
  bench.Start(2);
  bench.Lead(2, 2);
  bench.ServeFor(12, {{2, 10}});
  EXPECT_THAT(Totals(bench.Map()), ElementsAre(10, 10, 10));
  EXPECT_THAT(Unknown(bench.Map()), ElementsAre("2", "2", ""));
}

TEST(HeatMap, SilentAndDepartedStoresAreNotKnown) {
  HeatBench bench(3);
  bench.ServeFor(15, {});
  bench.Remove(3);
  bench.ServeFor(15, {});
  EXPECT_THAT(Unknown(bench.Map()), ElementsAre("3", "3", ""));
  bench.silent = {2};
  EXPECT_THAT(Unknown(bench.Map()), ElementsAre("23", "23", "2"));
  bench.silent = {1, 2};
  EXPECT_THAT(Unknown(bench.Map(Over(20))), ElementsAre("12", "12"));
}

TEST(HeatMap, AWrongClockMovesNoLoad) {
  for (const int64_t error_ms : {-86'400'000, -3'000, 4'567, 3'600'000}) {
    HeatBench bench(2);
    bench.wall_error_ms[2] = error_ms;
    bench.Start(2);
    bench.ServeFor(25, {{2, 10}});
    bench.Lead(2, 2);
    bench.ServeFor(25, {{2, 10}});
    // The columns of store 2 lie across those of the map, which blurs where its load begins.
    const auto near = AllOf(Ge(8u), Le(12u));
    EXPECT_THAT(Totals(bench.Map()), ElementsAre(10, near, near, near, 10)) << error_ms;
    EXPECT_THAT(Unknown(bench.Map()), Each("")) << error_ms;
    EXPECT_THAT(Events(bench.Map()), ElementsAre("25s LEADER 2 0 store 2 row 0"));
  }
}

TEST(HeatMap, StepsOfTheClockLeaveNeitherGapsNorPeaks) {
  HeatBench bench;
  for (const int64_t error_ms : {0, 3'600'000, -7'204'000, 55'000, 0}) {
    bench.wall_error_ms[1] = error_ms;
    bench.ServeFor(264, {{2, 10}});
  }
  for (const uint32_t span : {kHour, 2 * kHour, 2 * kDay}) {
    const Map map = bench.Map(Over(span, 360));
    EXPECT_THAT(Totals(map), Each(AllOf(Ge(10u), Le(11u)))) << span;
    EXPECT_THAT(Unknown(map), Each("")) << span;
    EXPECT_EQ(map.columns(0).start_ms(), HeatBench::kStartMs) << span;
  }
}

TEST(HeatMap, KnowsEverySpanUpToAWeek) {
  HeatBench bench;
  for (uint32_t second = 0; second < kWeek + kDay; second += 10) {
    bench.Serve(2, 40);
    bench.Pass(10'000);
  }
  bench.ServeFor(3, {{2, 4}});
  for (const uint32_t span : {1u, 900u, kHour, kHour + 1, kDay, kDay + 1, kWeek}) {
    for (const uint32_t columns : {1, 7, 120, 1000}) {
      const Map map = bench.Map(Over(span, columns));
      SCOPED_TRACE(absl::StrCat(span, " s in ", columns));
      EXPECT_THAT(Totals(map), Each(AllOf(Ge(4u), Le(5u))));
      EXPECT_THAT(Unknown(map), Each(""));
      EXPECT_LE(map.columns().size() + 0u, std::min(columns, 360u));
      EXPECT_GE(map.columns_size() * map.column_seconds(), span - span / 7);
    }
  }
}

TEST(HeatMap, LeavesOutTheLastColumnWhileAStoreHasTooManyBusyRangesToTell) {
  HeatBench bench;
  std::map<uint64_t, uint64_t> reads;
  for (const uint64_t range : bench.MakeRanges(600)) reads[range] = 1;
  bench.ServeFor(25, reads);
  EXPECT_THAT(Totals(bench.Map()),
              ElementsAre(AllOf(Ge(600u), Le(632u)), AllOf(Ge(600u), Le(632u))));
  EXPECT_THAT(Unknown(bench.Map()), Each(""));
}

TEST(HeatMap, LongKeysThatBeginAlikeShareARow) {
  HeatBench bench;
  const std::string shown(64, 'x');
  const std::string prefix(8000, 'x');
  const std::vector<uint64_t> ranges = bench.MakeRanges(6, prefix);
  const uint64_t other = bench.Split(std::string(8192, 'y'));
  bench.ServeFor(10, {{ranges[2], 5}, {ranges[3], 2}, {other, 3}});
  const std::string y(64, 'y');
  EXPECT_THAT(Rows(bench.Map()),
              ElementsAre("2 .." + shown + " 2/1: 0", "2 " + shown + ".." + shown + " 3/4: 7",
                          "2 " + shown + ".." + y + " 7/1: 0", "2 " + y + ".. 8/1: 3"));
}

TEST(HeatMap, ADroppedCollectionStaysAsLongAsItsLoad) {
  HeatBench bench;
  const uint64_t range = bench.Split("", 3);
  bench.ServeFor(10, {{range, 6}});
  bench.Drop(range);
  EXPECT_THAT(Rows(bench.Map()), ElementsAre("2 .. 2/1: 0", "3 .. 0/0: 6"));
  bench.Merge(2);
  bench.ServeFor(10, {{2, 4}});
  EXPECT_THAT(Rows(bench.Map()), ElementsAre("2 .. 2/1: 0 4", "3 .. 0/0: 6 0"));
  EXPECT_THAT(Rows(bench.Map(Over(10))), ElementsAre("2 .. 2/1: 4"));
  EXPECT_THAT(Events(bench.Map()), IsEmpty());
}

TEST(HeatMap, ShowsOneCollectionOrAllButTheMetaRange) {
  HeatBench bench;
  bench.ServeFor(10, {{1, 1}, {2, 2}, {bench.Split("", 3), 3}, {bench.Split("m", 3), 4}});
  EXPECT_THAT(Rows(bench.Map()), ElementsAre("2 .. 2/1: 2", "3 ..m 3/1: 3", "3 m.. 4/1: 4"));
  GetHeatMapRequest request;
  const auto rows_of = [&](uint64_t collection_id) {
    request.set_collection_id(collection_id);
    return Rows(bench.Map(request));
  };
  EXPECT_THAT(rows_of(1), ElementsAre("1 .. 1/1: 1"));
  EXPECT_THAT(rows_of(3), ElementsAre("3 ..m 3/1: 3", "3 m.. 4/1: 4"));
  EXPECT_THAT(rows_of(2), ElementsAre("2 .. 2/1: 2"));
  EXPECT_THAT(Events(bench.Map(request)), IsEmpty());
  EXPECT_THAT(rows_of(UINT64_MAX), IsEmpty());
}

TEST(HeatMap, ManyCollectionsHideNeitherTheBusiestNorItsHotRange) {
  for (const uint64_t background : {0, 1}) {
    HeatBench bench;
    std::map<uint64_t, uint64_t> reads = {{1, 1000}};
    for (uint64_t id = 3; id < 500; ++id) reads[bench.Split("", id)] = background;
    for (const char* key : {"a", "b", "c", "d"}) reads[bench.Split(key, 400)] = background;
    const uint64_t hot = bench.Split("bb", 400);
    reads[hot] = 25;
    bench.ServeFor(10, reads);
    const Map map = bench.Map();
    ExpectWellFormed(map);
    EXPECT_LE(map.rows_size(), 32);
    EXPECT_THAT(Rows(map), testing::Contains(absl::StrCat("400 bb..c ", hot, "/1: 25")));
    for (const HeatRow& row : map.rows()) {
      EXPECT_TRUE(row.range_id() == hot || row.per_second(0) <= 4 * background);
    }
  }
}

TEST(HeatMap, TenThousandNewLeadersDoNotCrowdOutASplit) {
  HeatBench bench(2);
  const std::vector<uint64_t> ranges = bench.MakeRanges(10'000);
  bench.Pass(1'000'000);
  const uint64_t right = bench.Split("z");
  bench.Pass(1000);
  for (const uint64_t range : ranges) bench.Lead(range, 1);
  bench.Pass(1000);
  const Map map = bench.Map();
  ASSERT_EQ(map.events_size(), 500);
  EXPECT_EQ(map.events(0).other_range_id(), right);
  EXPECT_EQ(map.events(499).range_id(), ranges.back());
  EXPECT_EQ(map.events_omitted(), 1024u - 499);
}

TEST(HeatMap, RefusesWhatItCannotShow) {
  EXPECT_TRUE(CheckHeatRequest(Over(kWeek, UINT32_MAX)).ok());
  EXPECT_THAT(std::string(CheckHeatRequest(Over(kWeek + 1)).message()),
              HasSubstr("at most 604800 seconds, not 604801"));
  GetHeatMapRequest request;
  request.set_measure(static_cast<admin::v1::HeatMeasure>(9));
  EXPECT_TRUE(absl::IsInvalidArgument(CheckHeatRequest(request)));
}

TEST(HeatMap, AMalformedReportIsNoAnswer) {
  HeatBench bench(2);
  bench.ServeFor(10, {{2, 5}});
  const std::vector<void (*)(heat::v1::HeatReport*)> damages = {
      [](heat::v1::HeatReport* report) { report->Clear(); },
      [](heat::v1::HeatReport* report) { report->mutable_keys()->pop_back(); },
      [](heat::v1::HeatReport* report) { report->set_keys("\1a"); },
      [](heat::v1::HeatReport* report) { report->mutable_columns(0)->set_duration_ms(0); },
      [](heat::v1::HeatReport* report) { report->mutable_columns(0)->add_parts(0); },
      [](heat::v1::HeatReport* report) { report->mutable_columns(0)->add_parts(77); },
      [](heat::v1::HeatReport* report) { report->set_until_ms(UINT64_MAX); }};
  for (const auto damage : damages) {
    auto reports = bench.Reports();
    damage(&*reports[1]);
    EXPECT_THAT(Unknown(MergeHeat({}, bench.now_ms(), reports, {})), ElementsAre("1"));
  }
}

TEST(HeatMap, IsWellFormedWhateverBytesAReportHas) {
  HeatBench bench(2);
  bench.ServeFor(35, {{2, 5}, {bench.Split("", 3), 3}, {bench.Split("m", 3), 4}});
  auto reports = bench.Reports();
  const std::string intact = reports[1]->SerializeAsString();
  std::mt19937 random(1);
  int merged = 0;
  for (int round = 0; round < 20'000; ++round) {
    std::string bytes = intact;
    for (int i = 0; i <= round % 4; ++i) {
      bytes[random() % bytes.size()] = static_cast<char>(round % 2 ? random() : 0xff);
    }
    if (!reports[1]->ParseFromString(bytes)) continue;
    const uint64_t now_ms = round % 50 == 0 ? (uint64_t{1} << round / 50 % 64) - 1 : bench.now_ms();
    const Map map = MergeHeat({}, now_ms, reports, SampleDirectory(bench.router(), {}));
    ASSERT_NO_FATAL_FAILURE(ExpectWellFormed(map)) << round;
    ++merged;
  }
  EXPECT_GT(merged, 1000);
}

}  // namespace
}  // namespace rasputin::server
