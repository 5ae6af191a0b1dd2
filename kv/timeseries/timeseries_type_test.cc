// Checks the rules of README.md on one engine.

#include "kv/timeseries/timeseries_type.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/cord.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "api/timeseries/histogram.h"
#include "api/timeseries/series.h"
#include "gtest/gtest.h"
#include "kv/engine/testing/memory_engine.h"
#include "kv/format/item_key.h"
#include "kv/format/key.h"
#include "kv/range_state/range_rows.h"
#include "kv/range_state/session_table.h"
#include "kv/range_state/session_transfer.h"
#include "kv/timeseries/receipt.h"
#include "kv/timeseries/series_rows.h"
#include "rasputin/storage/v1/timeseries.pb.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"

namespace rasputin::kv {
namespace {

using api::Histogram;
using storage::v1::RecordCommand;
using storage::v1::RollUpResult;
using storage::v1::TimeseriesPage;
using storage::v1::TimeseriesRead;

constexpr uint64_t kMinute = 60'000;
constexpr uint64_t kHour = 60 * kMinute;
constexpr uint64_t kDay = 24 * kHour;
constexpr uint64_t kNoon = 20'000 * kDay + 12 * kHour;

Histogram Of(const std::vector<double>& values, uint64_t time_ms = 0) {
  Histogram histogram;
  for (const double value : values) histogram.Add(value, time_ms);
  return histogram;
}

std::string Series(const std::string& zone) {
  timeseries::v1::Cell cell;
  cell.set_metric("rtt");
  (*cell.mutable_labels())["zone"] = zone;
  return *api::SeriesKey(cell);
}

TEST(SeriesRows, HaveTheBytesOfTheReadme) {
  EXPECT_EQ(absl::BytesToHexString(CellKey(Series("a"), 10'000, 0)),
            "72747400017a6f6e6500016100010001000000000000271000");
}

class TimeseriesTest : public testing::Test {
 protected:
  TimeseriesTest() {
    for (const auto& [interval_ms, keep_ms] :
         {std::pair(kMinute / 6, 6 * kHour), {5 * kMinute, 7 * kDay}, {kHour, 400 * kDay}}) {
      storage::v1::CellLevel* const level = levels_.Add();
      level->set_interval_ms(interval_ms);
      level->set_keep_ms(keep_ms);
      level->set_buckets_joined(1 << (levels_.size() - 1));
    }
  }

  Command CommandOf(Operation operation, const google::protobuf::MessageLite& body) const {
    Command command;
    command.operation = operation;
    command.version = now_ms_ << 16;
    command.session = id_;
    command.body = body.SerializeAsString();
    return command;
  }

  Outcome Apply(const Command& command) {
    const Outcome outcome = TimeseriesType().Apply(scope_, command, &batch_).value();
    EXPECT_TRUE(batch_.Commit().ok());
    return outcome;
  }

  // Each letter is a zone, and names the cell's place in its request.
  Command RecordOf(const std::string& zones, uint64_t time_ms) const {
    RecordCommand record;
    *record.mutable_levels() = levels_;
    record.set_series_max(3);
    for (const char zone : zones) {
      storage::v1::RecordedCell* const cell = record.add_cells();
      cell->set_place(zone - 'a');
      cell->set_series(Series({zone}));
      cell->set_time_ms(time_ms);
      cell->set_histogram(Of({100}, time_ms).Encode());
    }
    return CommandOf(Operation::kRecord, record);
  }

  template <typename Result>
  static Result Parse(const Outcome& outcome) {
    Result result;
    EXPECT_EQ(outcome.code, OutcomeCode::kOk) << outcome.message;
    EXPECT_TRUE(result.ParseFromString(std::string(outcome.response)));
    return result;
  }

  // Returns the fate of the last cell.
  CellFate Record(const std::string& zones, uint64_t time_ms = 0) {
    return FateAt(Parse<storage::v1::RecordResult>(Apply(RecordOf(zones, time_ms))).receipt(),
                  zones.back() - 'a');
  }

  RollUpResult RollUp(uint32_t rows_max = 1000) {
    storage::v1::RollUpCommand command;
    *command.mutable_levels() = levels_;
    command.add_series(Series("a"));
    command.set_rows_max(rows_max);
    return Parse<RollUpResult>(Apply(CommandOf(Operation::kRollUp, command)));
  }

  TimeseriesPage Read(TimeseriesRead::Kind kind, const std::string& start = "",
                      uint32_t steps_max = 10'000) {
    TimeseriesRead read;
    *read.mutable_levels() = levels_;
    read.set_kind(kind);
    read.set_start(start);
    read.set_steps_max(steps_max);
    read.set_now_ms(now_ms_);
    return Parse<TimeseriesPage>(
        TimeseriesType()
            .Read(scope_, Operation::kTimeseriesRead, absl::Cord(read.SerializeAsString()), engine_)
            .value());
  }

  // Lists zone, level and count of each cell.
  std::string Cells() {
    std::string text;
    const TimeseriesPage page = Read(TimeseriesRead::KIND_CELLS);
    for (const storage::v1::TimeseriesRow& row : page.rows()) {
      timeseries::v1::Cell cell;
      EXPECT_TRUE(DecodeCell(row.key(), row.histogram(), &cell).ok());
      absl::StrAppend(&text, text.empty() ? "" : " ", cell.labels().at("zone"), cell.level(), "=",
                      cell.histogram().count());
    }
    return text;
  }

  MemoryEngine engine_;
  IndexedBatch batch_{&engine_};
  RangeScope scope_{/*range_id=*/5, /*collection_id=*/11};
  CellLevels::List levels_;
  uint64_t now_ms_ = kNoon;
  std::optional<RequestId> id_;
};

TEST_F(TimeseriesTest, AListPassesRemovedCellsOnlyOnce) {
  const auto key_of = [](uint64_t i) { return DataKey(11, CellKey(Series("a"), i * kMinute, 0)); };
  for (uint64_t i = 0; i < 5000; ++i) batch_.Put(key_of(i), "");
  ASSERT_TRUE(batch_.Commit().ok());
  for (uint64_t i = 0; i < 5000; ++i) batch_.Delete(key_of(i));
  Record("b");
  scope_.empty_spans = batch_.empty_spans();
  const auto pages_until_listed = [this] {
    std::string start;
    for (int pages = 1; pages < 100; ++pages) {
      const TimeseriesPage page = Read(TimeseriesRead::KIND_SERIES, start, 500);
      if (page.rows_size() == 1) return pages;
      start = page.resume_key();
    }
    return 0;
  };
  EXPECT_GE(pages_until_listed(), 9);
  EXPECT_EQ(pages_until_listed(), 1);
}

TEST_F(TimeseriesTest, ARepeatAfterASplitAndAMergeAddsOnlyWhatWasMissing) {
  id_ = RequestId{7, 1, 0, kNoon};
  ASSERT_TRUE(RunAtOnce(CopySessions(5, 6), &batch_).ok());
  Record("a");
  scope_.range_id = 6;
  Record("c");
  ASSERT_TRUE(RunAtOnce(MergeSessions(6, 5, now_ms_ << 16), &batch_).ok());
  scope_.range_id = 5;
  Record("abc");
  ASSERT_TRUE(RunAtOnce(CopySessions(5, 7), &batch_).ok());
  scope_.range_id = 7;
  Record("bc");
  EXPECT_EQ(Cells(), "a0=1 b0=1 c0=1");
}

TEST_F(TimeseriesTest, AGapInAnOldReceiptProvesNothing) {
  id_ = RequestId{7, 1, 0, kNoon};
  Record("a");
  now_ms_ += kIssuedAgeMaxMs;
  EXPECT_EQ(Record("a"), CellFate::kRecorded);
  EXPECT_EQ(Apply(RecordOf("ab", 0)).code, OutcomeCode::kSessionExpired);
  EXPECT_EQ(Cells(), "a0=1");
}

TEST_F(TimeseriesTest, AValueGoesToTheLevelOfItsAge) {
  for (const uint64_t age : {6 * kHour, 6 * kHour + 1, 7 * kDay + 1}) Record("a", kNoon - age);
  EXPECT_EQ(Record("a", kNoon - 400 * kDay - 1), CellFate::kTooOld);
  EXPECT_EQ(Record("a", kNoon + 10 * kMinute + 1), CellFate::kInFuture);
  EXPECT_EQ(Record("a", ~uint64_t{0}), CellFate::kInFuture);
  EXPECT_EQ(Cells(), "a2=1 a1=1 a0=1");
}

TEST_F(TimeseriesTest, ASeriesPassesAllLevelsAndThenFreesItsPlace) {
  Record("abc");
  Record("a", kNoon + kMinute);
  EXPECT_EQ(Record("ad"), CellFate::kTooManySeries);
  now_ms_ = Read(TimeseriesRead::KIND_DUE_SERIES).due_ms();
  EXPECT_EQ(now_ms_, kNoon + 6 * kHour + 5 * kMinute);
  Record("a", kNoon);
  EXPECT_EQ(RollUp(/*rows_max=*/1).series_done(), 0u);
  EXPECT_EQ(Cells(), "a1=3 a0=1 b0=1 c0=1");
  EXPECT_EQ(RollUp().series_done(), 1u);
  EXPECT_EQ(Read(TimeseriesRead::KIND_DUE_SERIES).rows_size(), 2);
  now_ms_ += 7 * kDay;
  RollUp();
  EXPECT_EQ(Cells(), "a2=4 b0=1 c0=1");
  now_ms_ += 400 * kDay;
  EXPECT_EQ(RollUp().series_removed(), 1u);
  EXPECT_EQ(Record("d"), CellFate::kRecorded);
  EXPECT_EQ(Cells(), "b0=1 c0=1 d0=1");
}

TEST_F(TimeseriesTest, PagesCountEachValueOnceWhileRollUpsOvertakeThem) {
  for (uint64_t i = 1; i <= 1800; ++i) Record("a", kNoon - i * kMinute / 6);
  now_ms_ += 8 * kDay;
  uint64_t count = 0;
  int pages = 0;
  TimeseriesPage page;
  do {
    page = Read(TimeseriesRead::KIND_POINTS, page.resume_key(), /*steps_max=*/30);
    for (const auto& row : page.rows()) count += Histogram::Inspect(row.histogram())->count;
    EXPECT_LE(page.cells(), 390u);
    EXPECT_EQ(page.series(), ++pages == 1 ? 1u : 0u);
    EXPECT_LE(RollUp(/*rows_max=*/500).cells_moved(), 500u);
  } while (!page.resume_key().empty());
  EXPECT_EQ(count, 1800u);
  EXPECT_GT(pages, 2);
}

TEST_F(TimeseriesTest, NothingRefusesWhatWasAnsweredEarly) {
  Command early = RecordOf("d", 0);
  EXPECT_TRUE(TimeseriesType().AckLeaderOnly(scope_, early, engine_).has_value());
  EXPECT_FALSE(TimeseriesType().AckLeaderOnly(scope_, RecordOf("d", 1), engine_).has_value());
  Record("abc");
  EXPECT_FALSE(TimeseriesType().AckLeaderOnly(scope_, early, engine_).has_value());
  early.early = true;
  Apply(early);
  EXPECT_EQ(Cells(), "a0=1 b0=1 c0=1 d0=1");
}

TEST_F(TimeseriesTest, AMalformedCommandChangesNothing) {
  const std::string end = Series("b");
  scope_.end = end;
  EXPECT_EQ(Apply(RecordOf("ab", 0)).code, OutcomeCode::kInvalidArgument);
  levels_[1].set_interval_ms(0);
  EXPECT_EQ(Apply(RecordOf("a", 0)).code, OutcomeCode::kInvalidArgument);
  levels_[1].set_interval_ms(kMinute);
  EXPECT_EQ(Cells(), "");
}

TEST_F(TimeseriesTest, NoSplitKeyLiesWithinASeries) {
  const std::string labels = Series(std::string("\0\1\0\1", 4)).substr(ItemKey("rtt").size());
  const std::string cell = CellKey(labels, kNoon, 0);
  for (size_t size = 1; size <= cell.size(); ++size) {
    EXPECT_EQ(*TimeseriesType().SplitPosition(scope_, "rtt", cell.substr(0, size), batch_),
              labels.substr(0, size));
  }
}

}  // namespace
}  // namespace rasputin::kv
