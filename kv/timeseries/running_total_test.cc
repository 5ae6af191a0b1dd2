// Checks that the points of cumulative streams count exactly once [C-21] [C-24].

#include "kv/timeseries/running_total.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <random>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "api/timeseries/histogram.h"
#include "api/timeseries/series.h"
#include "google/protobuf/text_format.h"
#include "gtest/gtest.h"
#include "kv/engine/testing/memory_engine.h"
#include "kv/history/row_reader.h"
#include "kv/timeseries/point_chain.h"
#include "kv/timeseries/selected_series.h"
#include "kv/timeseries/series_deletion.h"
#include "kv/timeseries/series_editor.h"
#include "kv/timeseries/series_page.h"
#include "kv/timeseries/series_roll_up.h"
#include "kv/timeseries/series_rows.h"
#include "rasputin/storage/v1/timeseries.pb.h"

namespace rasputin::kv {
namespace {

storage::v1::RunningTotal TotalOf(const std::string& text) {
  storage::v1::RunningTotal total;
  EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &total)) << text;
  return total;
}

// Lists the count, the sum, and the buckets that have values.
std::string GrowthText(const std::string& before, const std::string& after) {
  const storage::v1::RunningTotal earlier = TotalOf(before);
  const storage::v1::RunningTotal total = TotalOf(after);
  EXPECT_TRUE(IsPossible(earlier) && IsPossible(total)) << before << " then " << after;
  api::Histogram cell;
  AddGrowth(total, &earlier, 1, &cell);
  std::string text = absl::StrCat(cell.summary().count, " ", cell.summary().sum);
  for (const api::Span& span : cell.spans()) {
    if (span.count != 0) absl::StrAppend(&text, " ", span.low, "..", span.high, "=", span.count);
  }
  const api::ExponentialBuckets& buckets = cell.exponential();
  for (const auto& one : buckets.negative)
    absl::StrAppend(&text, " -[", one.index, "@", buckets.scale, "]=", one.count);
  for (const auto& one : buckets.positive)
    absl::StrAppend(&text, " [", one.index, "@", buckets.scale, "]=", one.count);
  return text;
}

TEST(RunningTotal, ExplicitBucketsGrowAreResetOrChangeTheirBounds) {
  const std::string before = "shape: 1 count: 3 sum: 30 bounds: [5, 10, 20] counts: [1, 1, 1, 0]";
  const std::pair<const char*, const char*> cases[] = {
      {"count: 3 sum: 30 bounds: [5, 10, 20] counts: [1, 1, 1, 0]", "0 0"},
      {"count: 5 sum: 46 bounds: [5, 10, 20] counts: [1, 3, 1, 0]", "2 16 5..10=2"},
      {"count: 1 sum: 7 bounds: [5, 10, 20] counts: [0, 1, 0, 0]", "1 7 5..10=1"},
      // After this reset the count is the same. The Collector gave a bucket of 2^64 - 1 for it.
      {"count: 3 sum: 21 bounds: [5, 10, 20] counts: [0, 3, 0, 0]", "3 21 5..10=3"},
      {"count: 5 sum: 55 bounds: [5, 15, 20] counts: [1, 3, 1, 0]", "2 25 5..20=2"},
      {"count: 4 sum: 33 bounds: [7] counts: [2, 2]", "1 3 -inf..inf=1"}};
  for (const auto& [after, growth] : cases)
    EXPECT_EQ(GrowthText(before, absl::StrCat("shape: 1 ", after)), growth) << after;
}

TEST(RunningTotal, ExponentialBucketsAreComparedAtTheLowerScale) {
  const std::string before =
      "shape: 2 count: 3 sum: 2 scale: 1 positive { offset: -3 counts: "
      "[1, 0, 2] }";
  const std::pair<const char*, const char*> cases[] = {
      {"count: 5 sum: 4 scale: 0 positive { offset: -2 counts: [1, 3, 1] }",
       "2 2 [-1@0]=1 [0@0]=1"},
      {"count: 4 sum: 0.75 scale: 1 positive { offset: -3 counts: [1, 0, 2] } "
       "negative { counts: 1 }",
       "1 -1.25 -[0@1]=1"},
      {"count: 1 sum: 1 scale: 20 positive { offset: -1 counts: 1 }", "1 1 [-1@8]=1"},
      {"count: 4 sum: 3 zero_threshold: 0.5 zero_count: 1 positive { offset: -1 counts: 3 }",
       "1 1 -inf..inf=1"}};
  for (const auto& [after, growth] : cases)
    EXPECT_EQ(GrowthText(before, absl::StrCat("shape: 2 ", after)), growth) << after;
}

TEST(RunningTotal, OnlyAnExtremeThatHasMovedIsExact) {
  const storage::v1::RunningTotal before =
      TotalOf("shape: 1 count: 1 sum: 1 min: 1 max: 1 bounds: [5, 10] counts: [1, 0, 0]");
  api::Histogram cell;
  AddGrowth(TotalOf("shape: 1 count: 3 sum: 48 min: 1 max: 40 bounds: [5, 10] counts: [1, 1, 1]"),
            &before, 1, &cell);
  const api::Histogram::Summary summary = cell.summary();
  EXPECT_TRUE(summary.min_is_bound && summary.min >= 5 && summary.min <= 7) << summary.min;
  EXPECT_TRUE(!summary.max_is_bound && summary.max == 40) << summary.max;
}

TEST(RunningTotal, ImpossibleNumbersAreFound) {
  for (const char* text :
       {"", "sum: nan", "shape: 1 count: 2 counts: 1", "shape: 1 bounds: [2, 1] counts: [0, 0, 0]",
        "shape: 1 count: 1 bounds: 1 counts: [18446744073709551615, 2]", "shape: 2 scale: 21",
        "shape: 1 count: 1 counts: 1 min: 2 max: 1", "shape: 2 zero_threshold: -1",
        "shape: 2 count: 2 positive { offset: 2147483647 counts: [1, 1] }"}) {
    EXPECT_FALSE(IsPossible(TotalOf(text))) << text;
  }
}

// One counter on one range, whose cells of 1 s last 10 s, and whose cells of 10 s last 100 s. The
// parameter says whether cells keep points.
class CumulativeTest : public testing::TestWithParam<bool> {
 protected:
  CumulativeTest() {
    EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(
        "new_format: true series_max: 9 levels { interval_ms: 1000 keep_ms: 10000 buckets_joined: "
        "1 } levels { interval_ms: 10000 keep_ms: 100000 buckets_joined: 2 }",
        &command_));
  }

  template <typename Edit>
  void WithRows(Edit edit) {
    {
      SelectedSeries rows(scope_, now_ms_ << 16, command_.levels(),
                          keeps_points_ ? SeriesFormat::kPoints : SeriesFormat::kNewest, &batch_);
      rows.Select(series_);
      edit(&rows);
      EXPECT_TRUE(rows.Finish().ok());
    }
    EXPECT_TRUE(batch_.Commit().ok());
  }

  template <typename Edit>
  void WithEditor(Edit edit) {
    WithRows([&](SelectedSeries* rows) {
      SeriesEditor editor(rows);
      edit(&editor);
    });
  }

  CellFate Offer(uint64_t stream, uint64_t offset_ms, const storage::v1::RunningTotal& total,
                 bool may_be_counted = false) {
    storage::v1::RecordedCell cell;
    cell.set_series(series_);
    cell.set_time_ms(kStartMs + offset_ms);
    cell.set_stream(stream);
    cell.set_total(total.SerializeAsString());
    cell.set_may_be_counted(may_be_counted);
    CellFate fate = CellFate::kUnseen;
    WithEditor([&](SeriesEditor* editor) {
      fate = editor->Record(command_, cell);
      baselines_ += editor->baselines().size();
    });
    return fate;
  }

  void Send(uint64_t stream, uint64_t second, double value, bool may_be_counted = false) {
    const auto total = TotalOf(absl::StrCat("sum: ", value, " lineage: ", sender_identity_));
    const bool is_overtaken = second < newest_second_;
    newest_second_ = std::max(newest_second_, second);
    const CellFate fate = Offer(stream, second * 1000, total, may_be_counted);
    EXPECT_TRUE(fate == CellFate::kRecorded ||
                (fate == CellFate::kLeftOut && is_overtaken && !keeps_points_));
  }

  // All such streams have one sender identity.
  void SendRelated(uint64_t stream, uint64_t second, double value) {
    sender_identity_ = 5;
    Send(stream, second, value);
    sender_identity_ = 0;
  }

  // Writes saved cells of the first level beside live senders. Returns how many were taken.
  size_t WriteBack(const std::vector<std::pair<std::string, std::string>>& saved, bool fills) {
    storage::v1::RecordCommand command = command_;
    command.set_replace(true);
    command.set_keeps_samples(true);
    command.set_keeps_recorded(fills);
    size_t taken = 0;
    for (const auto& [key, bytes] : saved) {
      storage::v1::RecordedCell cell;
      cell.set_series(series_);
      cell.set_time_ms(PlaceOfCell(series_, key)->start_ms);
      cell.set_histogram(bytes);
      WithEditor([&](SeriesEditor* editor) {
        taken += editor->Record(command, cell) == CellFate::kRecorded;
      });
    }
    return taken;
  }

  void RollUpAt(uint64_t second) {
    now_ms_ = kStartMs + second * 1000;
    WithRows([&](SelectedSeries* rows) {
      int64_t rows_left = 1000;
      storage::v1::RollUpResult result;
      EXPECT_TRUE(SeriesRollUp(rows, 0).Run(&rows_left, &result));
    });
  }

  std::vector<std::pair<std::string, std::string>> Rows(const std::string& from,
                                                        const std::string& end) {
    std::vector<std::pair<std::string, std::string>> rows;
    const auto add = [&rows](absl::string_view key, const RowView& row) {
      rows.emplace_back(key, row.payload);
      return true;
    };
    EXPECT_TRUE(ForEachRow(scope_, from, end, now_ms_ << 16, batch_, add).ok());
    return rows;
  }
  auto CellRows() { return Rows(CellKey(series_, 0, 0), CellsEnd(series_)); }
  size_t StreamRows() { return Rows(CellsEnd(series_), SeriesEnd(series_)).size(); }

  // The keys are the beginnings of the cells, in seconds.
  std::map<uint64_t, double> Sums() {
    std::map<uint64_t, double> sums;
    for (const auto& [key, bytes] : CellRows()) {
      api::Histogram cell;
      api::Histogram values;
      EXPECT_TRUE(cell.AddEncoded(bytes) && CountPoints(&cell));
      EXPECT_TRUE(cell.empty() || values.AddValues(cell.Encode()));
      sums[(PlaceOfCell(series_, key)->start_ms - kStartMs) / 1000] += values.summary().sum;
    }
    return sums;
  }

  double Sum() {
    double all = 0;
    for (const auto& [second, sum] : Sums()) all += sum;
    return all;
  }

  // Returns the totals that the cells keep, by their offsets.
  std::multimap<uint64_t, std::string> KeptPoints() {
    std::multimap<uint64_t, std::string> kept;
    for (const auto& [key, bytes] : CellRows()) {
      api::Histogram cell;
      EXPECT_TRUE(cell.AddEncoded(bytes));
      EXPECT_TRUE(ForEachChain(cell.points(), [&kept](const EncodedChain& chain) {
        ChainReader reader(chain);
        for (const TotalPoint& point = reader.point(); reader.Next();) {
          if (point.role != PointRole::kCopy)
            kept.emplace(point.time_ms() - kStartMs, point.total.SerializeAsString());
        }
        return reader.ok();
      }));
    }
    return kept;
  }

  static constexpr uint64_t kStartMs = 1'700'000'000'000;
  const std::string series_{"hits\0\1\0\1", 8};
  MemoryEngine engine_;
  IndexedBatch batch_{&engine_};
  RangeScope scope_{/*range_id=*/5, /*collection_id=*/11};
  storage::v1::RecordCommand command_;
  uint64_t now_ms_ = kStartMs;
  uint32_t sender_identity_ = 0;
  size_t baselines_ = 0;
  uint64_t newest_second_ = 0;
  bool keeps_points_ = GetParam();
};
INSTANTIATE_TEST_SUITE_P(Versions, CumulativeTest, testing::Bool());

TEST_P(CumulativeTest, RepeatedAndLatePointsAddNothingToTheSum) {
  for (const auto& [second, value] : {std::pair(1, 10), {1, 10}, {3, 30}, {2, 20}, {3, 30}})
    Send(7, second, value);
  EXPECT_EQ(Sum(), 30);
  EXPECT_EQ(StreamRows(), 0u);
}

// The Collector once kept the old peak after a reset, and lost all up to there.
TEST_P(CumulativeTest, AFallIsAResetFromWhichTheStreamGoesOn) {
  for (const auto& [second, value] : {std::pair(1, 100), {2, 5}, {3, 50}, {4, 120}})
    Send(7, second, value);
  EXPECT_EQ(Sum(), 220);
}

TEST_P(CumulativeTest, PointsOfOneTimeCountAsFarAsTheyGrow) {
  for (const int value : {1, 2, 1, 3, 2, 3}) Send(7, 1, value);
  EXPECT_EQ(Sum(), 3);
}

TEST_P(CumulativeTest, ProcessesWithTheSameLabelsCountApart) {
  for (uint64_t second = 1; second <= 3; ++second) {
    for (const uint64_t stream : {1, 2, 3}) Send(stream, second, second * stream);
  }
  EXPECT_EQ(Sum(), 18);
  EXPECT_EQ(StreamRows(), 2u);
}

TEST_P(CumulativeTest, APointThatMayBeCountedOnlySetsAMissingLastPoint) {
  Send(7, 1, 100, /*may_be_counted=*/true);
  Send(7, 2, 103, /*may_be_counted=*/true);
  EXPECT_EQ(Sum(), 3);
}

TEST_P(CumulativeTest, AStreamThatContinuesAnotherAddsOnlyItsGrowthAlsoOnTheWayBack) {
  SendRelated(1, 1, 100);
  Send(9, 1, 1000);
  for (int repeat = 0; repeat < 2; ++repeat) {
    SendRelated(2, 3, 130);
    SendRelated(1, 2, 120);
    EXPECT_EQ(Sum(), 1130);
  }
  SendRelated(2, 4, 140);
  SendRelated(1, 6, 160);
  SendRelated(2, 5, 150);
  SendRelated(1, 7, 170);
  EXPECT_EQ(Sum(), 1170);
  RollUpAt(200);
  EXPECT_TRUE(Rows(series_, SeriesEnd(series_)).empty());
}

TEST_P(CumulativeTest, AStreamThatArrivesAfterItsSuccessorAddsNothing) {
  SendRelated(2, 3, 130);
  SendRelated(1, 1, 100);
  SendRelated(1, 2, 120);
  SendRelated(2, 4, 140);
  EXPECT_EQ(Sum(), 140);
}

TEST_P(CumulativeTest, ARelativeWithALowerTotalOrTheSameTimeIsAnotherProcess) {
  SendRelated(1, 1, 100);
  SendRelated(2, 1, 200);
  SendRelated(3, 2, 7);
  SendRelated(1, 3, 101);
  EXPECT_EQ(Sum(), 308);
}

TEST_P(CumulativeTest, ALastPointOutlastsRollUpsAndGoesWithItsLastCell) {
  Send(1, 1, 10);
  Send(2, 1, 20);
  Send(3, 1, 30);
  RollUpAt(50);
  Send(1, 1, 10);
  Send(2, 50, 21);
  EXPECT_EQ(Sum(), 61);
  RollUpAt(120);
  EXPECT_EQ(Sum(), 1);
  EXPECT_EQ(StreamRows(), 1u);
  RollUpAt(200);
  EXPECT_TRUE(Rows(series_, SeriesEnd(series_)).empty());
}

TEST_P(CumulativeTest, OnlyAFirstTotalWhoseValuesAreNotCountedIsReported) {
  Send(1, 1, 5);
  Send(2, 1, 0, /*may_be_counted=*/true);
  Send(2, 2, 3, /*may_be_counted=*/true);
  EXPECT_EQ(baselines_, 0u);
  sender_identity_ = 5;
  for (const uint64_t second : {3, 3, 4}) Send(3, second, second, /*may_be_counted=*/true);
  Send(4, 5, 5, /*may_be_counted=*/true);  // It continues its relative.
  EXPECT_EQ(baselines_, 1u);
  EXPECT_EQ(Sum(), 10);
}

TEST_P(CumulativeTest, RestoredCellsBringTheirLastPointsInAnyOrder) {
  Send(1, 1, 10);
  Send(2, 2, 20);
  Send(1, 3, 11);
  const auto saved = CellRows();
  scope_ = {/*range_id=*/6, /*collection_id=*/12};
  command_.set_replace(true);
  for (auto row = saved.rbegin(); row != saved.rend(); ++row) {
    storage::v1::RecordedCell cell;
    cell.set_series(series_);
    cell.set_time_ms(PlaceOfCell(series_, row->first)->start_ms);
    cell.set_histogram(row->second);
    WithEditor([&](SeriesEditor* editor) { editor->Record(command_, cell); });
  }
  command_.set_replace(false);
  Send(1, 4, 12);
  Send(2, 4, 22);
  EXPECT_EQ(Sum(), 34);
}

TEST_P(CumulativeTest, ARepeatedSampleCountsOnceWhileItsCellIsDue) {
  api::Histogram samples;
  storage::v1::RecordedCell cell;
  cell.set_series(series_);
  cell.set_time_ms(kStartMs);
  for (const uint64_t second : {0, 50, 50}) {
    samples.AddSample({kStartMs + second, uint64_t{1} << 62});  // These are the bits of 2.
    cell.set_histogram(samples.Encode());
    now_ms_ = kStartMs + second * 1000;
    WithEditor([&](SeriesEditor* editor) { editor->Record(command_, cell); });
  }
  EXPECT_EQ(Sum(), 4);
}

class KeptPointsTest : public CumulativeTest {
 protected:
  // Its bytes stand for all that a native histogram has besides its counts.
  static storage::v1::RunningTotal Native(uint64_t count, const std::string& layout = "layout") {
    storage::v1::RunningTotal total = TotalOf(absl::StrCat(
        "shape: 2 sum: ", count, " count: ", count, " positive { counts: ", count, " }"));
    total.set_native(layout);
    return total;
  }
};
INSTANTIATE_TEST_SUITE_P(Version14, KeptPointsTest, testing::Values(true));

TEST_P(KeptPointsTest, AnyOrderWithRepeatsAndRollUpsGivesEachCellItsOwnGrowth) {
  for (uint32_t seed = 0; seed < 40; ++seed) {
    SCOPED_TRACE(seed);
    scope_ = {/*range_id=*/100 + seed, /*collection_id=*/100 + seed};
    now_ms_ = kStartMs;
    std::mt19937 random(seed);
    std::vector<std::pair<uint64_t, uint64_t>> points;  // Each has its offset and its count.
    std::set<std::pair<uint64_t, uint64_t>> around_resets;
    std::multimap<uint64_t, std::string> natives;
    std::map<uint64_t, double> wanted;
    for (uint64_t at_ms = 0, count = 0; at_ms < 60'000; at_ms += 1 + random() % 4000) {
      const uint64_t before = count;
      count = random() % 8 == 0 && count > 1 ? 1 : count + random() % 5 + 1;
      wanted[at_ms / 10'000 * 10] += count > before ? count - before : count;
      if (count < before) around_resets.insert({points.back(), {at_ms, count}});
      points.insert(points.end(), 1 + random() % 2, {at_ms, count});
      natives.emplace(at_ms, Native(count).SerializeAsString());
    }
    std::shuffle(points.begin(), points.end(), random);
    // Only a native histogram may bring a reset late.
    if (seed % 2 == 0) points.insert(points.begin(), around_resets.begin(), around_resets.end());
    for (const auto& [at_ms, count] : points) {
      storage::v1::RunningTotal total = Native(count);
      if (seed % 2 == 0) total.clear_native();
      EXPECT_EQ(Offer(7, at_ms, total), CellFate::kRecorded);
      // The roll-up of OTLP's histograms drops points, but never their growth.
      if (random() % 8 == 0) RollUpAt(std::min<uint64_t>((now_ms_ - kStartMs) / 1000 + 15, 80));
    }
    RollUpAt(80);
    EXPECT_EQ(Sums(), wanted);
    EXPECT_TRUE(seed % 2 == 0 || KeptPoints() == natives);
  }
}

TEST_P(KeptPointsTest, AnOlderPointBecomesTheBaseline) {
  for (const uint64_t second : {9, 5, 1}) Send(7, second, 1000 + second, /*may_be_counted=*/true);
  EXPECT_EQ(Sums(), (std::map<uint64_t, double>{{1, 0}, {5, 4}, {9, 4}}));
}

TEST_P(KeptPointsTest, AnOlderPointWithAPastTakesAFirstTotalBackAndIsReported) {
  Send(7, 5, 700);
  Send(7, 1, 690, /*may_be_counted=*/true);
  EXPECT_EQ(Sums(), (std::map<uint64_t, double>{{1, 0}, {5, 10}}));
  EXPECT_EQ(baselines_, 1u);
}

TEST_P(KeptPointsTest, AnOlderPointOfAStreamThatHadJustBegunCountsInFull) {
  Offer(7, 5000, TotalOf(absl::StrCat("sum: 700 born_after_ms: ", kStartMs + 2000)));
  for (const uint64_t second : {4, 3}) Send(7, second, 680 + second, /*may_be_counted=*/true);
  EXPECT_EQ(Sums(), (std::map<uint64_t, double>{{3, 683}, {4, 1}, {5, 16}}));
  EXPECT_EQ(baselines_, 0u);
  Send(7, 1, 600, /*may_be_counted=*/true);  // This proves that the stream is older.
  EXPECT_EQ(Sum(), 100);
  EXPECT_EQ(baselines_, 1u);
}

TEST_P(KeptPointsTest, AFillLeavesOutWhatARenamedStreamWithoutALineageHasCountedAgain) {
  keeps_points_ = false;
  for (uint64_t second = 1; second <= 3; ++second) Send(1, second, 10 * second);
  const auto saved = CellRows();
  keeps_points_ = true;
  scope_ = {/*range_id=*/6, /*collection_id=*/12};
  SendRelated(4, 5, 50);
  EXPECT_EQ(WriteBack(saved, /*fills=*/true), 0u);
  EXPECT_EQ(Sum(), 50);
}

TEST_P(KeptPointsTest, AClockThatIsSetBackDoesNotCountThePastAgain) {
  for (const uint64_t second : {2, 4, 6}) Send(7, second, 1000 + second, /*may_be_counted=*/true);
  for (const auto& [at_ms, total] : {std::pair(1000, "sum: 1007"),
                                     {3000, "sum: 1008"},
                                     {4000, "sum: 1009"},
                                     {5000, "sum: 1003"}})
    EXPECT_EQ(Offer(7, at_ms, TotalOf(total), /*may_be_counted=*/true), CellFate::kLeftOut)
        << at_ms;
  Send(7, 7, 1010, /*may_be_counted=*/true);
  EXPECT_EQ(Sum(), 8);
  Send(7, 9, 5, /*may_be_counted=*/true);  // This is a real reset.
  EXPECT_EQ(Offer(7, 8000, TotalOf("sum: 900"), /*may_be_counted=*/true), CellFate::kLeftOut);
  EXPECT_EQ(Sum(), 13);
}

TEST_P(KeptPointsTest, APointThatComesAgainThroughARelativeIsARepeat) {
  for (uint64_t second = 1; second <= 6; ++second) {
    SendRelated(1 + second % 2, second, 10 * second);
    if (second == 3) SendRelated(1, second, 10 * second);
  }
  EXPECT_EQ(Sum(), 60);
}

TEST_P(KeptPointsTest, RestoredPointsJoinThoseThatARelativeHasSentSince) {
  for (uint64_t second = 1; second <= 4; ++second) SendRelated(second / 3 + 1, second, 10 * second);
  const auto saved = CellRows();
  scope_ = {/*range_id=*/6, /*collection_id=*/12};
  for (uint64_t second = 3; second <= 6; ++second) SendRelated(2, second, 10 * second);
  WriteBack(saved, /*fills=*/false);
  EXPECT_EQ(Sum(), 60);
}

TEST_P(KeptPointsTest, AFillGoesOnReplacingItsValuesAfterAPointHasJoinedThem) {
  const auto write = [this](double value, bool fills) {
    command_.set_replace(fills);
    command_.set_keeps_samples(fills);
    command_.set_keeps_recorded(fills);
    api::Histogram histogram;
    if (value != 0) histogram.Add(value, kStartMs);
    storage::v1::RecordedCell cell;
    cell.set_series(series_);
    cell.set_time_ms(kStartMs + 1000);
    cell.set_histogram(histogram.Encode());
    CellFate fate = CellFate::kUnseen;
    WithEditor([&](SeriesEditor* editor) { fate = editor->Record(command_, cell); });
    command_.set_replace(false);
    command_.set_keeps_samples(false);
    command_.set_keeps_recorded(false);
    return fate;
  };
  EXPECT_EQ(write(100, /*fills=*/true), CellFate::kRecorded);
  Send(7, 1, 10);
  ASSERT_EQ(CellRows().size(), 1);
  EXPECT_EQ(write(200, /*fills=*/true), CellFate::kRecorded);
  EXPECT_EQ(write(0, /*fills=*/true), CellFate::kLeftOut) << "a deletion has taken the point";
  EXPECT_EQ(Sum(), 210);
  EXPECT_EQ(write(1, /*fills=*/false), CellFate::kRecorded);
  EXPECT_EQ(write(300, /*fills=*/true), CellFate::kLeftOut);
  EXPECT_EQ(Sum(), 211);
}

TEST_P(KeptPointsTest, ARollUpMovesOnlyCellsThatWereFilledBeforeItsLevelsWereConfirmed) {
  command_.set_replace(true);
  command_.set_keeps_samples(true);
  command_.set_keeps_recorded(true);
  api::Histogram histogram;
  const auto fill = [&] {
    histogram.Add(100, kStartMs);
    storage::v1::RecordedCell cell;
    cell.set_series(series_);
    cell.set_time_ms(kStartMs + 1000);
    cell.set_histogram(histogram.Encode());
    ++now_ms_;
    WithEditor([&](SeriesEditor* editor) { editor->Record(command_, cell); });
  };
  const auto roll_up = [&](uint64_t confirmed) {
    storage::v1::RollUpResult result;
    ++now_ms_;
    WithRows([&](SelectedSeries* rows) {
      int64_t rows_left = 1000;
      const bool is_done = SeriesRollUp(rows, confirmed).Run(&rows_left, &result);
      EXPECT_EQ(is_done, result.met_fill_at() == 0);
    });
    return result.met_fill_at();
  };
  now_ms_ = kStartMs + 50'000;
  fill();
  const uint64_t first = roll_up(/*confirmed=*/0);
  fill();
  const uint64_t second = roll_up(first);
  EXPECT_GT(second, first);
  EXPECT_EQ(PlaceOfCell(series_, CellRows().at(0).first)->level, 0);
  EXPECT_EQ(roll_up(second), 0);
  EXPECT_EQ(PlaceOfCell(series_, CellRows().at(0).first)->level, 1);
  EXPECT_EQ(Sum(), 200);
}

TEST_P(KeptPointsTest, AFilledStreamOfAnOlderVersionJoinsTheChainInWhichItHasGoneOn) {
  keeps_points_ = false;
  for (uint64_t second = 1; second <= 3; ++second) SendRelated(1, second, 10 * second);
  const auto saved = CellRows();
  keeps_points_ = true;
  for (const uint64_t stream : {1, 4}) {  // It may have got another id since the loss.
    scope_ = {/*range_id=*/6 + stream, /*collection_id=*/12 + stream};
    for (uint64_t second = 5; second <= 6; ++second) SendRelated(stream, second, 10 * second);
    EXPECT_EQ(WriteBack(saved, /*fills=*/true), saved.size());
    EXPECT_EQ(Sum(), 60);
    SendRelated(stream, 7, 70);
    EXPECT_EQ(Sum(), 70);
  }
}

TEST_P(KeptPointsTest, AFillFindsTheLiveChainAmongManyStreams) {
  // A stream of cluster version 10 has no sender identity. The live chain's id sorts behind all
  // others.
  for (const uint32_t saved_identity : {0, 5}) {
    scope_ = {/*range_id=*/20 + saved_identity, /*collection_id=*/20 + saved_identity};
    keeps_points_ = false;
    for (uint64_t stream = 100; stream < 200; ++stream) Send(stream, 1, 100);
    sender_identity_ = saved_identity;
    Send(7, 2, 20);
    const auto saved = CellRows();
    keeps_points_ = true;
    scope_ = {/*range_id=*/30 + saved_identity, /*collection_id=*/30 + saved_identity};
    SendRelated(7, 5, 50);
    EXPECT_EQ(WriteBack(saved, /*fills=*/true), saved.size());
    SendRelated(7, 6, 60);
    EXPECT_EQ(Sum(), 10060);
  }
}

TEST_P(KeptPointsTest, AFillLinksNoStreamToAnotherProcessOfItsLineage) {
  keeps_points_ = false;
  sender_identity_ = 5;
  for (uint64_t second = 1; second <= 3; second += 2) {
    Send(4, second, 1000 + second, /*may_be_counted=*/true);
    Send(2, second + 1, 10 + second, /*may_be_counted=*/true);
  }
  const auto saved = CellRows();
  keeps_points_ = true;
  scope_ = {/*range_id=*/6, /*collection_id=*/12};
  Send(4, 5, 1005, /*may_be_counted=*/true);
  EXPECT_EQ(WriteBack(saved, /*fills=*/true), saved.size());
  EXPECT_EQ(Sum(), 6);
}

TEST_P(KeptPointsTest, APageSaysIfALatePointHasMovedGrowthIntoAnEarlierOne) {
  storage::v1::TimeseriesRead read;
  read.set_kind(storage::v1::TimeseriesRead::KIND_POINTS);
  *read.mutable_levels() = command_.levels();
  read.set_start(CellKey(series_, kStartMs + 10'000, 0));
  read.set_steps_max(1000);
  read.set_series_floor(now_ms_ << 16);
  const auto is_torn = [&] {
    const auto outcome = ReadSeriesPage(scope_, absl::Cord(read.SerializeAsString()), engine_);
    storage::v1::TimeseriesPage page;
    EXPECT_TRUE(page.ParseFromString(std::string(outcome.value().response)));
    return page.is_torn();
  };
  Send(7, 1, 10);
  ++now_ms_;
  Send(7, 12, 30);
  EXPECT_FALSE(is_torn());
  Send(7, 5, 20);
  EXPECT_TRUE(is_torn());
  read.set_series_floor(now_ms_ << 16);
  EXPECT_FALSE(is_torn());
}

TEST_P(KeptPointsTest, ACellThatARestoreWillDeleteLeavesARolledUpOneAlone) {
  const auto histogram = [](uint64_t count) {
    return TotalOf(absl::StrCat("shape: 1 sum: ", count, " count: ", count, " counts: ", count));
  };
  for (uint64_t second = 1; second <= 5; ++second) Offer(7, 1000 * second, histogram(second));
  const auto [key, middle] = CellRows()[2];
  RollUpAt(50);
  command_.set_replace(true);
  command_.set_keeps_samples(true);
  storage::v1::RecordedCell cell;
  cell.set_series(series_);
  cell.set_time_ms(PlaceOfCell(series_, key)->start_ms);
  for (const std::string& bytes : {middle, std::string()}) {
    cell.set_histogram(bytes);
    WithEditor([&](SeriesEditor* editor) { editor->Record(command_, cell); });
  }
  EXPECT_EQ(Sum(), 5);
}

TEST_P(KeptPointsTest, NoPointCountsBeforeAFirstTotalThatAReleaseHasCountedInFull) {
  keeps_points_ = false;
  Send(7, 8, 80);
  keeps_points_ = true;
  for (const uint64_t second : {2, 4, 9}) Send(7, second, 10 * second, /*may_be_counted=*/true);
  EXPECT_EQ(Sum(), 90);
}

TEST_P(KeptPointsTest, ADelayedTotalDoesNotUndoADeletion) {
  for (const uint64_t second : {1, 2, 3}) Send(7, second, 10 * second);
  storage::v1::DeleteSeriesCommand deletion;
  deletion.add_series(series_);
  deletion.set_rows_max(100);
  EXPECT_TRUE(DeleteSeries(scope_, now_ms_ << 16, deletion, &batch_).ok());
  EXPECT_EQ(Offer(7, 3000, TotalOf("sum: 30")), CellFate::kLeftOut);
  EXPECT_TRUE(CellRows().empty());
  Send(7, 5, 50);
  EXPECT_EQ(Offer(7, 2000, TotalOf("sum: 20")), CellFate::kLeftOut);
  Send(7, 4, 40);
  EXPECT_EQ(Sums(), (std::map<uint64_t, double>{{4, 10}, {5, 10}}));
  command_.mutable_levels(1)->set_keep_ms(0);
  now_ms_ += 25 * 3600 * 1000;
  EXPECT_EQ(Offer(7, 2000, TotalOf("sum: 20")), CellFate::kRecorded);
}

TEST_P(KeptPointsTest, WhatAReleasedCellHasCountedDoesNotCountAgain) {
  keeps_points_ = false;
  for (const uint64_t second : {2, 4}) Send(7, second, 10 * second);
  EXPECT_EQ(Offer(7, 3000, TotalOf("sum: 30")), CellFate::kLeftOut);
  keeps_points_ = true;
  for (const uint64_t second : {6, 1, 3, 2, 4, 5}) Send(7, second, 10 * second);
  EXPECT_EQ(Sum(), 60);
  RollUpAt(50);
  for (const uint64_t second : {1, 3, 5}) Send(7, second, 10 * second);
  EXPECT_EQ(Sum(), 60);
}

TEST_P(KeptPointsTest, AFullCellRefusesAndARollUpKeepsAllThatWasTaken) {
  std::multimap<uint64_t, std::string> taken;
  for (uint64_t at_ms = 0; at_ms < 3000; at_ms += 50) {
    const auto total = Native(at_ms + 1, absl::StrCat(std::string(30'000, 'x'), at_ms));
    const CellFate fate = Offer(1, at_ms, total);
    EXPECT_TRUE(fate == CellFate::kRecorded || fate == CellFate::kLeftOut);
    if (fate == CellFate::kRecorded) taken.emplace(at_ms, total.SerializeAsString());
  }
  EXPECT_TRUE(taken.size() > 20 && taken.size() < 60) << taken.size();
  const double sum = Sum();
  RollUpAt(50);
  EXPECT_TRUE(KeptPoints() == taken);
  EXPECT_EQ(Sum(), sum);
  RollUpAt(200);
  EXPECT_TRUE(Rows(series_, SeriesEnd(series_)).empty());
}

TEST_P(KeptPointsTest, PointsBetweenThoseOfAFullLongCellGoToShortOnes) {
  now_ms_ += 50'000;
  std::multimap<uint64_t, std::string> sent;
  for (const uint64_t first_ms : {0, 100}) {
    for (uint64_t at_ms = first_ms; at_ms < 10'000; at_ms += 200) {
      const auto total = Native(at_ms + 1, absl::StrCat(std::string(10'000, 'x'), at_ms));
      EXPECT_EQ(Offer(1, at_ms, total), CellFate::kRecorded) << at_ms;
      sent.emplace(at_ms, total.SerializeAsString());
    }
  }
  for (const uint64_t second : {50, 60}) {
    RollUpAt(second);
    EXPECT_TRUE(KeptPoints() == sent);
    EXPECT_EQ(Sum(), 9901);
  }
}

TEST(PointChain, ComesBackAndGivesOnlyPossibleTotalsWhateverBitIsWrong) {
  PointChain chain;
  for (const char* text :
       {"shape: 1 count: 3 sum: 30 bounds: [5, 10] counts: [1, 1, 1]",
        "shape: 1 count: 5 sum: 46.5 bounds: [5, 10] counts: [1, 3, 1]", "sum: 1", "sum: 8",
        "shape: 2 count: 1 sum: 1 min: 1 max: 1 positive { counts: [1, 0, 0] }",
        "shape: 2 count: 3 sum: 9 min: 1 max: 7 zero_count: 1 positive { counts: [1, 0, 1] }"}) {
    chain.push_back(
        {(chain.size() * chain.size() + 1) * 999'999, PointRole::kOwn, false, TotalOf(text)});
  }
  std::string points;
  AppendChain(7, chain, &points);
  const auto decode = [](const std::string& bytes) {
    PointChain found;
    const bool is_sound = ForEachChain(bytes, [&found](const EncodedChain& encoded) {
      ChainReader reader(encoded);
      while (reader.Next()) found.push_back(reader.point());
      return reader.ok();
    });
    return is_sound ? found : PointChain();
  };
  EXPECT_TRUE(std::ranges::equal(decode(points), chain, [](const auto& a, const auto& b) {
    return a.time_ns == b.time_ns && a.total.SerializeAsString() == b.total.SerializeAsString();
  }));
  for (size_t place = 0; place < points.size(); ++place) {
    EXPECT_TRUE(decode(points.substr(0, place)).empty()) << place;
    for (int bit = 0; bit < 8; ++bit) {
      std::string changed = points;
      changed[place] = static_cast<char>(changed[place] ^ 1 << bit);
      for (const TotalPoint& point : decode(changed)) EXPECT_TRUE(IsPossible(point.total));
    }
  }
}

TEST(SeriesHead, KeepsItsFirstFormatUntilItKnowsItsNewestCell) {
  SeriesHead head;
  head.oldest_ms[1] = 5;
  EXPECT_EQ(head.Encode().size(), 16u);
  head.newest_ms = 9;
  head.last_point = {1, 2, "total"};
  const std::string bytes = head.Encode();
  const SeriesHead copy = SeriesHead::Decode(bytes).value();
  EXPECT_EQ(copy.oldest_ms, head.oldest_ms);
  EXPECT_EQ(absl::StrCat(copy.newest_ms, copy.last_point.stream, copy.last_point.time_ns,
                         copy.last_point.total),
            "912total");
  EXPECT_FALSE(SeriesHead::Decode(bytes.substr(0, 20)).ok());
}

}  // namespace
}  // namespace rasputin::kv
