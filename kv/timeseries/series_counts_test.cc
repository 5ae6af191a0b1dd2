// Checks the limit of series [C-22] and their deletion [C-23] on one engine.

#include "kv/timeseries/series_counts.h"

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "api/timeseries/histogram.h"
#include "api/timeseries/series.h"
#include "gtest/gtest.h"
#include "kv/engine/testing/memory_engine.h"
#include "kv/format/item_key.h"
#include "kv/format/key.h"
#include "kv/timeseries/levels.h"
#include "kv/timeseries/receipt.h"
#include "kv/timeseries/timeseries_type.h"
#include "rasputin/storage/v1/timeseries.pb.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"

namespace rasputin::kv {
namespace {

class SeriesCountsTest : public testing::Test {
 protected:
  using Read = storage::v1::TimeseriesRead;
  using Page = storage::v1::TimeseriesPage;
  static constexpr uint64_t kSecond = 1000;

  SeriesCountsTest() {
    levels_.Add()->set_interval_ms(kSecond);
    levels_[0].set_buckets_joined(1);
  }

  static std::string Key(const std::string& metric, int user) {
    timeseries::v1::Cell cell;
    cell.set_metric(metric);
    (*cell.mutable_labels())["user"] = absl::StrCat(user);
    return *api::SeriesKey(cell);
  }

  template <typename Result>
  static Result Parse(const Outcome& outcome) {
    Result result;
    EXPECT_EQ(outcome.code, OutcomeCode::kOk) << outcome.message;
    EXPECT_TRUE(result.ParseFromString(std::string(outcome.response)));
    return result;
  }

  template <typename Result>
  Result Apply(Operation operation, const google::protobuf::MessageLite& body) {
    Command command;
    command.operation = operation;
    command.version = now_ms_ << 16;
    command.body = body.SerializeAsString();
    const Outcome outcome = TimeseriesType().Apply(scope_, command, &batch_).value();
    EXPECT_TRUE(batch_.Commit().ok());
    return Parse<Result>(outcome);
  }

  storage::v1::RecordCommand RecordOf(const std::string& series) const {
    storage::v1::RecordCommand record;
    *record.mutable_levels() = levels_;
    record.set_series_max(3);
    record.set_new_format(true);
    api::Histogram value;
    value.Add(1, now_ms_);
    record.add_cells()->set_series(series);
    record.mutable_cells(0)->set_time_ms(now_ms_);
    record.mutable_cells(0)->set_histogram(value.Encode());
    return record;
  }

  // Returns whether the series took the value.
  bool Record(const std::string& metric, int user) {
    const auto result =
        Apply<storage::v1::RecordResult>(Operation::kRecord, RecordOf(Key(metric, user)));
    return FateAt(result.receipt(), 0) == CellFate::kRecorded;
  }

  // Sends the next point of a cumulative counter.
  void Send(uint64_t stream, double total) {
    now_ms_ += kSecond;
    storage::v1::RunningTotal running;
    running.set_sum(total);
    storage::v1::RecordCommand record = RecordOf(Key("hits", 1));
    record.mutable_cells(0)->clear_histogram();
    record.mutable_cells(0)->set_stream(stream);
    record.mutable_cells(0)->set_total(running.SerializeAsString());
    Apply<storage::v1::RecordResult>(Operation::kRecord, record);
  }

  storage::v1::DeleteSeriesResult Delete(const std::vector<std::string>& series,
                                         uint32_t rows_max = 1000, bool tidies = false) {
    storage::v1::DeleteSeriesCommand command;
    command.mutable_series()->Add(series.begin(), series.end());
    command.set_rows_max(rows_max);
    command.set_tidies(tidies);
    return Apply<storage::v1::DeleteSeriesResult>(Operation::kDeleteSeries, command);
  }

  void Correct(const std::string& metric, uint64_t seen, MetricTable::Count found) {
    storage::v1::RollUpCommand command;
    *command.mutable_levels() = levels_;
    MetricTable table;
    table.Set(ItemKey(metric), {seen, 0});
    *command.mutable_census()->mutable_seen() = table.ToList();
    table.Set(ItemKey(metric), found);
    *command.mutable_census()->mutable_found() = table.ToList();
    Apply<storage::v1::RollUpResult>(Operation::kRollUp, command);
  }

  Page ReadPage(Read::Kind kind) {
    Read read;
    *read.mutable_levels() = levels_;
    read.set_kind(kind);
    read.set_steps_max(1'000'000);
    read.set_now_ms(now_ms_);
    return Parse<Page>(
        TimeseriesType()
            .Read(scope_, Operation::kTimeseriesRead, absl::Cord(read.SerializeAsString()), engine_)
            .value());
  }

  uint64_t Counted(const std::string& metric) {
    return MetricTable(ReadPage(Read::KIND_COUNTS).metric_counts()).Of(ItemKey(metric)).total();
  }

  double Sum() {
    api::Histogram sum;
    const Page page = ReadPage(Read::KIND_CELLS);
    for (const auto& row : page.rows()) EXPECT_TRUE(sum.AddEncoded(row.histogram()));
    return sum.summary().sum;
  }

  int Rows() {
    int rows = 0;
    const auto count = [&rows](absl::string_view, absl::string_view) { ++rows; };
    EXPECT_TRUE(batch_.ForEach(DataKey(11, ""), DataEnd(11), count).ok());
    return rows;
  }

  MemoryEngine engine_;
  IndexedBatch batch_{&engine_};
  RangeScope scope_{/*range_id=*/5, /*collection_id=*/11};
  CellLevels::List levels_;
  uint64_t now_ms_ = 20'000 * kSeriesLiveMs;
};

TEST_F(SeriesCountsTest, TheLimitHitsOnlyNewSeriesOfTheFullMetric) {
  for (int user = 1; user <= 10; ++user) EXPECT_EQ(Record("hits", user), user <= 3);
  EXPECT_TRUE(Record("hits", 1));
  EXPECT_TRUE(Record("hits2", 1));
  EXPECT_EQ(Counted("hits"), 3U);
  EXPECT_EQ(ReadPage(Read::KIND_SERIES).rows_size(), 4);
  EXPECT_FALSE(HasRoomForSeries(scope_, RecordOf(Key("hits", 9)), engine_));
  EXPECT_TRUE(HasRoomForSeries(scope_, RecordOf(Key("hits2", 9)), engine_));
}

TEST_F(SeriesCountsTest, ManySmallMetricsNeitherAreRefusedNorHideAFullOne) {
  for (int user = 1; user <= 3; ++user) Record("hits", user);
  for (int metric = 0; metric < 500; ++metric) ASSERT_TRUE(Record(absl::StrCat(metric), 1));
  EXPECT_FALSE(Record("hits", 4));
  EXPECT_EQ(ReadPage(Read::KIND_COUNTS).metric_counts_size(), int{kCountedMetricsMax});
}

TEST_F(SeriesCountsTest, ACommandOfAnOldClusterWritesNoCountsOfMetrics) {
  storage::v1::RecordCommand record = RecordOf(Key("hits", 1));
  record.set_new_format(false);
  api::Histogram value(api::CellFormat::kShifted);
  value.Add(1, now_ms_);
  record.mutable_cells(0)->set_histogram(value.Encode());
  Apply<storage::v1::RecordResult>(Operation::kRecord, record);
  EXPECT_EQ(ReadPage(Read::KIND_COUNTS).series_count(), 1U);
  EXPECT_EQ(Counted("hits"), 0U);
}

TEST_F(SeriesCountsTest, ASeriesIsLiveForADay) {
  Record("hits", 1);
  now_ms_ += kSeriesLiveMs;
  Record("hits", 2);
  EXPECT_EQ(ReadPage(Read::KIND_DUE_SERIES).live_series_size(), 2);
  now_ms_ += kSecond;
  const Page page = ReadPage(Read::KIND_DUE_SERIES);
  ASSERT_EQ(page.live_series_size(), 1);
  EXPECT_EQ(page.live_series(0), Key("hits", 2));
  EXPECT_EQ(page.series(), 2U);
}

TEST_F(SeriesCountsTest, ACorrectionKeepsWhatWasMadeSinceItsCensus) {
  for (int user = 1; user <= 3; ++user) Record("hits", user);
  Record("other", 1);
  Correct("hits", /*seen=*/2, {0, 0});
  EXPECT_EQ(Counted("hits"), 1U);
  EXPECT_EQ(Counted("other"), 1U);
  Correct("hits", /*seen=*/1, {1, 2});
  EXPECT_FALSE(Record("hits", 4));
}

TEST_F(SeriesCountsTest, TheChildOfASplitStillRefuses) {
  for (int user = 1; user <= 3; ++user) Record("hits", user);
  ASSERT_TRUE(InheritMetricCounts(5, 6, &batch_).ok());
  const std::string start = Key("hits", 3);
  scope_.range_id = 6;
  scope_.start = start;
  EXPECT_FALSE(Record("hits", 4));
  EXPECT_TRUE(ReadPage(Read::KIND_COUNTS).counts_are_inherited());
  Correct("hits", /*seen=*/3, {1, 2});
  EXPECT_FALSE(ReadPage(Read::KIND_COUNTS).counts_are_inherited());
  EXPECT_EQ(Counted("hits"), 3U);
}

TEST_F(SeriesCountsTest, ADeletionGoesInPortionsAndFreesThePlaceAtOnce) {
  for (int i = 0; i < 25; ++i, now_ms_ += kSecond) Record("hits", 1);
  Record("hits", 2);
  Record("hits", 3);
  for (const uint32_t cells : {10, 10, 5}) {
    EXPECT_FALSE(Record("hits", 4));
    const storage::v1::DeleteSeriesResult result = Delete({Key("hits", 1)}, /*rows_max=*/10);
    EXPECT_EQ(result.cells_removed(), cells);
    EXPECT_EQ(result.series_done(), cells == 5 ? 1U : 0U);
  }
  EXPECT_EQ(Sum(), 2);
  EXPECT_EQ(Delete({Key("hits", 1), Key("hits", 2), Key("hits", 3)}).series_removed(), 2U);
  EXPECT_EQ(Rows(), 0);
  EXPECT_EQ(ReadPage(Read::KIND_COUNTS).series_count(), 0U);
  EXPECT_TRUE(Record("hits", 4));
}

TEST_F(SeriesCountsTest, TheDeletedPastOfALiveSenderDoesNotCountAgain) {
  Send(/*stream=*/7, 1000);
  Send(/*stream=*/8, 500);
  EXPECT_EQ(Sum(), 1500);
  Delete({Key("hits", 1)});
  EXPECT_EQ(ReadPage(Read::KIND_SERIES).rows_size(), 0);
  EXPECT_EQ(ReadPage(Read::KIND_DUE_SERIES).series(), 0U);
  Send(/*stream=*/7, 1003);
  Send(/*stream=*/8, 504);
  EXPECT_EQ(Sum(), 7);
}

TEST_F(SeriesCountsTest, TheLastPointsOfADeletedSeriesGoAfterADay) {
  Send(/*stream=*/7, 1000);
  Delete({Key("hits", 1)});
  Delete({Key("hits", 1)}, 1000, /*tidies=*/true);
  EXPECT_EQ(Rows(), 1);
  EXPECT_EQ(ReadPage(Read::KIND_DUE_SERIES).deleted_series_size(), 0);
  EXPECT_EQ(ReadPage(Read::KIND_DUE_SERIES).due_ms(), now_ms_ + kSeriesLiveMs);
  now_ms_ += kSeriesLiveMs;
  EXPECT_EQ(ReadPage(Read::KIND_DUE_SERIES).deleted_series_size(), 1);
  Record("hits", 2);
  Delete({Key("hits", 1), Key("hits", 2)}, 1000, /*tidies=*/true);
  EXPECT_EQ(Rows(), 2);
  EXPECT_EQ(Sum(), 1);
}

}  // namespace
}  // namespace rasputin::kv
