// Checks the rules of packed samples, the label index and the journal on one engine.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <random>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "api/timeseries/bucket_scales.h"
#include "api/timeseries/histogram.h"
#include "api/timeseries/packed_samples.h"
#include "api/timeseries/sample_batch.h"
#include "api/timeseries/series.h"
#include "gtest/gtest.h"
#include "kv/engine/testing/memory_engine.h"
#include "kv/range_state/read_cache.h"
#include "kv/timeseries/journal_rows.h"
#include "kv/timeseries/series_rows.h"
#include "kv/timeseries/timeseries_type.h"
#include "rasputin/storage/v1/journal.pb.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"

namespace rasputin::kv {
namespace {

using storage::v1::JournalAppended;
using storage::v1::JournalPage;
using storage::v1::TimeseriesRead;
using Times = std::vector<uint64_t>;

constexpr uint64_t kBlock = 3'600'000;
constexpr uint64_t kBegin = 480'000 * kBlock;

std::string SeriesOfHost(int host) {
  const std::string name = absl::StrCat(10'000 + host);
  const std::string zone = absl::StrCat(host % 100);
  api::LabelViews labels = {{"host", name}, {"zone", zone}};
  return *api::SeriesKey("up", &labels);
}

Times Spaced(uint64_t first_ms, uint64_t gap_ms, size_t count) {
  Times times;
  while (times.size() < count) times.push_back(first_ms + gap_ms * times.size());
  return times;
}

std::vector<api::Sample> SamplesAt(const Times& times) {
  std::vector<api::Sample> samples;
  for (const uint64_t time_ms : times)
    samples.push_back({time_ms, api::BitsOfDouble(static_cast<double>(time_ms % 977))});
  return samples;
}

class JournalTest : public testing::Test {
 protected:
  JournalTest() {
    for (const auto& [interval_ms, keep_ms] :
         {std::pair<uint64_t, uint64_t>(10'000, 6 * kBlock), {kBlock, 9600 * kBlock}}) {
      storage::v1::CellLevel* const level = levels_.Add();
      level->set_interval_ms(interval_ms);
      level->set_keep_ms(keep_ms);
      level->set_buckets_joined(1);
    }
    scope_.range_id = scope_.collection_id = scope_.term = 1;
    scope_.read_cache = &cache_;
  }

  template <typename Result>
  static Result Parsed(const Outcome& outcome) {
    Result result;
    EXPECT_EQ(outcome.code, OutcomeCode::kOk) << outcome.message;
    EXPECT_TRUE(result.ParseFromString(std::string(outcome.response)));
    return result;
  }

  template <typename Result>
  Result Apply(Operation operation, const google::protobuf::MessageLite& body) {
    Command command;
    command.operation = operation;
    command.version = scope_.floor = std::max(now_ms_ << 16, scope_.floor + 1);
    command.body = body.SerializeAsString();
    const Outcome outcome = TimeseriesType().Apply(scope_, command, &batch_).value();
    EXPECT_TRUE(batch_.Commit().ok());
    return Parsed<Result>(outcome);
  }

  template <typename Result>
  Result Read(Operation operation, const google::protobuf::MessageLite& body) {
    return Parsed<Result>(
        TimeseriesType()
            .Read(scope_, operation, absl::Cord(body.SerializeAsString()), engine_)
            .value());
  }

  JournalAppended Append(const api::SampleBatchWriter& batch, uint64_t epoch = 0,
                         uint64_t run_bytes = 1 << 30) {
    storage::v1::JournalAppend append;
    append.set_batch(batch.Finish());
    append.set_epoch(epoch);
    append.set_run_bytes_max(run_bytes);
    return Apply<JournalAppended>(Operation::kJournalAppend, append);
  }

  static api::SampleBatchWriter BatchOf(int host, const Times& times) {
    api::SampleBatchWriter batch;
    const uint32_t id = batch.Spell(SeriesOfHost(host));
    for (const api::Sample sample : SamplesAt(times)) batch.Add(id, sample);
    return batch;
  }

  // The times must lie in one block.
  void HandOver(int host, const Times& times, uint64_t run = 1,
                storage::v1::RecordCommand record = {}) {
    *record.mutable_levels() = levels_;
    record.set_packs(true);
    record.mutable_handover()->set_run(run);
    storage::v1::RecordedCell* const cell = record.add_cells();
    cell->set_series(SeriesOfHost(host));
    cell->set_histogram(api::PackSamples(SamplesAt(times)));
    Apply<storage::v1::RecordResult>(Operation::kRecord, record);
  }

  void RollUp() {
    storage::v1::RollUpCommand command;
    *command.mutable_levels() = levels_;
    command.add_series(SeriesOfHost(0));
    command.set_rows_max(10'000);
    command.set_packs(true);
    EXPECT_EQ(Apply<storage::v1::RollUpResult>(Operation::kRollUp, command).series_done(), 1);
  }

  void Index(uint32_t series_max) {
    storage::v1::RollUpCommand command;
    *command.mutable_levels() = levels_;
    command.set_rows_max(series_max);
    command.set_index_from("");
    do {
      command.set_index_from(
          Apply<storage::v1::RollUpResult>(Operation::kRollUp, command).index_end());
    } while (!command.index_from().empty());
  }

  TimeseriesRead ReadOf(TimeseriesRead::Kind kind, const std::string& zone = "") const {
    timeseries::v1::QueryRequest query;
    if (!zone.empty()) {
      query.add_conditions()->set_label("zone");
      query.mutable_conditions(0)->add_values(zone);
    }
    TimeseriesRead read;
    *read.mutable_levels() = levels_;
    read.set_kind(kind);
    read.set_steps_max(1'000'000);
    read.set_query(query.SerializeAsString());
    return read;
  }

  // It reads the journal first, as a front end does.
  storage::v1::TimeseriesPage ReadPage(TimeseriesRead read) {
    storage::v1::JournalRead request;
    *request.mutable_read() = read;
    request.set_bytes_max(1 << 30);
    JournalPage page;
    do page = Read<JournalPage>(Operation::kJournalRead, request);
    while (page.catches_up());
    *read.mutable_pieces() = page.pieces();
    return Read<storage::v1::TimeseriesPage>(Operation::kTimeseriesRead, read);
  }

  // A query and a scan must agree.
  uint64_t Count() {
    std::map<TimeseriesRead::Kind, uint64_t> counts;
    for (const auto kind : {TimeseriesRead::KIND_POINTS, TimeseriesRead::KIND_CELLS}) {
      TimeseriesRead read = ReadOf(kind);
      do {
        const storage::v1::TimeseriesPage page = ReadPage(read);
        for (const auto& row : page.rows())
          counts[kind] += api::Histogram::Inspect(row.histogram())->count;
        read.set_start(page.resume_key());
      } while (!read.start().empty());
    }
    EXPECT_EQ(counts[TimeseriesRead::KIND_POINTS], counts[TimeseriesRead::KIND_CELLS]);
    return counts[TimeseriesRead::KIND_POINTS];
  }

  MemoryEngine engine_;
  IndexedBatch batch_{&engine_};
  ReadCache cache_{1 << 30};
  RangeScope scope_;
  CellLevels::List levels_;
  uint64_t now_ms_ = kBegin + kBlock;
};

TEST_F(JournalTest, ASampleCountsOnceInTheJournalInItsSeriesAndInBoth) {
  Append(BatchOf(0, Spaced(kBegin, 15'000, 300)));
  Append(BatchOf(0, Spaced(kBegin, 30'000, 10)));
  EXPECT_EQ(Count(), 300);
  HandOver(0, Spaced(kBegin, 15'000, 100));
  HandOver(0, Spaced(kBegin, 15'000, 240));
  EXPECT_EQ(Count(), 300);
}

TEST_F(JournalTest, IdsHoldOnlyWithinTheirRunAndTerm) {
  const JournalAppended first = Append(BatchOf(0, {kBegin}));
  api::SampleBatchWriter by_id;
  by_id.Add(first.first_id(), {kBegin + 1, 0});
  EXPECT_EQ(Append(by_id, first.epoch()).fate(), JournalAppended::FATE_UNSPECIFIED);
  ++scope_.term;
  EXPECT_EQ(Append(by_id, first.epoch()).fate(), JournalAppended::FATE_STALE_IDS);
  const JournalAppended sealing = Append(BatchOf(1, {kBegin}), 0, /*run_bytes=*/1);
  EXPECT_EQ(sealing.epoch(), 0);
  EXPECT_EQ(Append(by_id, first.epoch()).fate(), JournalAppended::FATE_STALE_IDS);
  EXPECT_EQ(Count(), 3);
}

TEST_F(JournalTest, ALaneIsFullWhileTwoRunsWait) {
  for (int run = 0; run < 2; ++run) Append(BatchOf(run, {kBegin}), 0, /*run_bytes=*/1);
  EXPECT_EQ(Append(BatchOf(2, {kBegin})).fate(), JournalAppended::FATE_FULL);
  storage::v1::JournalUpkeep finish;
  finish.set_finish(
      Read<JournalPage>(Operation::kJournalRead, storage::v1::JournalRead()).lanes(0).runs(0).id());
  EXPECT_EQ(Apply<storage::v1::JournalLane>(Operation::kJournalUpkeep, finish).runs_size(), 1);
  EXPECT_EQ(Append(BatchOf(2, {kBegin})).fate(), JournalAppended::FATE_UNSPECIFIED);
}

TEST_F(JournalTest, AFenceShutsOutOnlyTheDrainedRuns) {
  HandOver(0, {kBegin}, /*run=*/5);
  storage::v1::DeleteSeriesCommand deletion;
  deletion.add_series(SeriesOfHost(0));
  deletion.set_rows_max(10);
  deletion.add_drained()->set_run(5);
  Apply<storage::v1::DeleteSeriesResult>(Operation::kDeleteSeries, deletion);
  HandOver(0, {kBegin + 1}, /*run=*/6);
  HandOver(0, {kBegin}, /*run=*/5);
  EXPECT_EQ(Count(), 1);
}

TEST_F(JournalTest, ALaterFenceKeepsTheRunsOfAnEarlyOne) {
  storage::v1::DeleteSeriesCommand deletion;
  deletion.add_series(SeriesOfHost(0));
  deletion.add_drained()->set_run(5);
  deletion.set_is_early(true);
  Apply<storage::v1::DeleteSeriesResult>(Operation::kDeleteSeries, deletion);
  deletion.mutable_drained(0)->set_run(4);
  deletion.set_is_early(false);
  Apply<storage::v1::DeleteSeriesResult>(Operation::kDeleteSeries, deletion);
  HandOver(0, {kBegin}, /*run=*/5);
  EXPECT_EQ(Count(), 0);
}

TEST_F(JournalTest, ASlowDeletionShutsOutTheRunsWhoseSamplesItRemoves) {
  storage::v1::RecordCommand lanes[2];
  for (const int lane : {0, 1}) {
    lanes[lane].set_keeps_points(true);
    lanes[lane].mutable_handover()->set_lane(lane);
    HandOver(0, {kBegin + lane}, /*run=*/7 - lane, lanes[lane]);
  }
  storage::v1::DeleteSeriesCommand deletion;
  deletion.add_series(SeriesOfHost(0));
  deletion.set_rows_max(10);
  deletion.add_drained()->set_run(5);
  deletion.set_is_early(true);
  Apply<storage::v1::DeleteSeriesResult>(Operation::kDeleteSeries, deletion);
  for (const int lane : {0, 1}) HandOver(0, {kBegin + lane}, /*run=*/7 - lane, lanes[lane]);
  EXPECT_EQ(Count(), 0);
  HandOver(0, {kBegin + 2}, /*run=*/7, lanes[1]);
  EXPECT_EQ(Count(), 1);
}

TEST_F(JournalTest, TheFenceOfAnErasureOutlastsASlowDeletion) {
  storage::v1::RecordCommand handover;
  handover.set_keeps_points(true);
  HandOver(0, {kBegin}, /*run=*/5, handover);
  storage::v1::RecordCommand erasing = handover;
  erasing.set_serves_deletion(true);
  erasing.add_drained()->set_run(6);
  HandOver(0, {kBegin + 1}, /*run=*/6, erasing);
  storage::v1::DeleteSeriesCommand deletion;
  deletion.add_series(SeriesOfHost(0));
  deletion.set_rows_max(10);
  deletion.add_drained()->set_run(5);
  Apply<storage::v1::DeleteSeriesResult>(Operation::kDeleteSeries, deletion);
  HandOver(0, {kBegin + 1}, /*run=*/6, handover);
  EXPECT_EQ(Count(), 0);
}

TEST_F(JournalTest, AnErasureTakesOnlyItsSeriesOutOfOneRun) {
  Append(BatchOf(0, Spaced(kBegin, 1000, 100)));
  Append(BatchOf(1, Spaced(kBegin, 1000, 10)), 0, /*run_bytes=*/1);
  Append(BatchOf(0, {kBegin + 1}));
  EXPECT_EQ(Count(), 111);
  storage::v1::JournalUpkeep erasure;
  erasure.set_erase_in(
      Read<JournalPage>(Operation::kJournalRead, storage::v1::JournalRead()).lanes(0).runs(0).id());
  erasure.add_erased(SeriesOfHost(0));
  EXPECT_FALSE(
      Apply<storage::v1::JournalLane>(Operation::kJournalUpkeep, erasure).refuses_erasure());
  EXPECT_EQ(Count(), 11);
}

TEST_F(JournalTest, SamplesBeyondAFullCellStayUntilTheLastLevelExpires) {
  const Times early = Spaced(kBegin, 40, 30'000);
  const Times late = Spaced(kBegin + 1, 40, 30'000);
  HandOver(0, early);
  Append(BatchOf(0, late));
  EXPECT_EQ(Count(), 60'000);
  for (int repeat = 0; repeat < 2; ++repeat) HandOver(0, late);
  now_ms_ += 100 * kBlock;
  RollUp();
  EXPECT_EQ(Count(), 60'000);
  now_ms_ += 9600 * kBlock;
  RollUp();
  EXPECT_EQ(Read<storage::v1::TimeseriesPage>(Operation::kTimeseriesRead,
                                              ReadOf(TimeseriesRead::KIND_CELLS))
                .rows_size(),
            0);
}

TEST_F(JournalTest, ARollUpPacksTheSamplesOfReleasedCellsWithoutThinning) {
  storage::v1::RecordCommand record;
  *record.mutable_levels() = levels_;
  record.set_new_format(true);
  record.set_series_max(1);
  for (const api::Sample sample : SamplesAt(Spaced(kBegin, 15'000, 240))) {
    api::Histogram one;
    one.Describe(api::MetricKind::kSample, "");
    one.AddSample(sample);
    storage::v1::RecordedCell* const cell = record.add_cells();
    cell->set_place(record.cells_size());
    cell->set_series(SeriesOfHost(0));
    cell->set_time_ms(sample.time_ms);
    cell->set_histogram(one.Encode());
  }
  Apply<storage::v1::RecordResult>(Operation::kRecord, record);
  HandOver(0, Spaced(kBegin, 7500, 20));
  EXPECT_EQ(Count(), 250);
  now_ms_ += 7 * kBlock;
  RollUp();
  const storage::v1::TimeseriesPage page = ReadPage(ReadOf(TimeseriesRead::KIND_CELLS));
  ASSERT_EQ(page.rows_size(), 1);
  api::Histogram cell;
  ASSERT_TRUE(cell.AddEncoded(page.rows(0).histogram()));
  EXPECT_EQ(cell.samples().size(), 250);
}

TEST_F(JournalTest, TheIndexSparesStepsAndMissesNoSeries) {
  std::set<std::string> wanted;
  const auto add = [&](int host, bool to_journal) {
    to_journal ? static_cast<void>(Append(BatchOf(host, {kBegin}))) : HandOver(host, {kBegin});
    if (host % 100 == 7) wanted.insert(SeriesOfHost(host));
  };
  const auto select = [&] {
    const storage::v1::TimeseriesPage page = ReadPage(ReadOf(TimeseriesRead::KIND_SERIES, "7"));
    std::set<std::string> found;
    for (const auto& row : page.rows()) found.insert(row.key());
    EXPECT_EQ(found, wanted);
    return page.steps();
  };
  for (int host = 0; host < 6000; ++host) {
    if (host / 100 % 2 == 0) add(host, false);
  }
  const uint64_t steps_without = select();
  Index(512);
  EXPECT_LT(4 * select(), steps_without);
  std::mt19937 random(1);
  for (int round = 0; round < 6; ++round) {
    for (int i = 0; i < 700; ++i) add(random() % 80 * 100 + random() % 30, random() % 2 == 0);
    select();
    if (round % 2 == 1) Index(50 + random() % 500);
  }
  EXPECT_EQ(ReadPage(ReadOf(TimeseriesRead::KIND_INDEX_GAPS)).rows_size(), 0);
  // A new series lies behind the deleted rows of thousands of earlier changes.
  for (int host = 0; host < 8000; ++host) {
    if (host % 100 >= 50) add(host, false);
  }
  Index(512);
  add(8107, false);
  select();
}

}  // namespace
}  // namespace rasputin::kv
