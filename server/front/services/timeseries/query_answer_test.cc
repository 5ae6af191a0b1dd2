// Runs queries from the rows of one engine to their responses, and counts their work.

#include "server/front/services/timeseries/query_answer.h"

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/casts.h"
#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "api/timeseries/histogram.h"
#include "api/timeseries/series.h"
#include "gtest/gtest.h"
#include "kv/engine/testing/memory_engine.h"
#include "kv/format/key.h"
#include "kv/timeseries/series_page.h"
#include "kv/timeseries/series_rows.h"
#include "rasputin/storage/v1/timeseries.pb.h"
#include "server/front/services/timeseries/series_answers.h"

namespace rasputin::server {
namespace {

class QueryAnswerTest : public testing::Test {
 protected:
  using Labels = std::map<std::string, std::string>;
  using Page = storage::v1::TimeseriesPage;
  using Read = storage::v1::TimeseriesRead;
  using Response = timeseries::v1::QueryResponse;

  static constexpr uint64_t kSecond = 1000;
  static constexpr uint64_t kMinute = 60 * kSecond;
  static constexpr uint64_t kHour = 60 * kMinute;
  static constexpr uint64_t kStart = 480'000 * kHour;

  QueryAnswerTest() {
    for (const uint64_t interval_ms : {10 * kSecond, kHour}) {
      storage::v1::CellLevel* const level = read_.add_levels();
      level->set_interval_ms(interval_ms);
      level->set_buckets_joined(1);
    }
    read_.set_kind(Read::KIND_POINTS);
    read_.set_steps_max(TimeseriesOptions().page_steps);
    read_.set_with_totals(true);
    query_.set_from_ms(kStart);
  }

  void PutRow(const std::string& key, const std::string& payload) {
    batch_.Put(kv::DataKey(scope_.collection_id, key),
               kv::EncodeRowHeader({/*version=*/1}, 0) + payload);
  }

  std::string SeriesWith(const Labels& labels) const {
    timeseries::v1::Cell cell;
    cell.set_metric(metric_);
    cell.mutable_labels()->insert(labels.begin(), labels.end());
    return *api::SeriesKey(cell);
  }

  // The cells of a series must be put in the order of their times.
  void Put(const Labels& labels, uint64_t time_ms, const api::Histogram& cell) {
    const std::string series = SeriesWith(labels);
    kv::SeriesHead head;
    head.oldest_ms[0] = 0;
    head.newest_ms = time_ms - time_ms % (10 * kSecond);
    PutRow(series, head.Encode());
    PutRow(kv::CellKey(series, head.newest_ms, 0), cell.Encode());
  }

  void Put(const Labels& labels, uint64_t time_ms, double value) {
    api::Histogram cell;
    cell.Describe(kind_, "");
    cell.Add(value, time_ms);
    Put(labels, time_ms, cell);
  }

  void Where(const std::string& label, const std::string& value, bool negated = false) {
    timeseries::v1::Condition* const condition = query_.add_conditions();
    condition->set_label(label);
    condition->add_values(value);
    condition->set_negated(negated);
  }

  std::vector<Page> Pages() {
    EXPECT_TRUE(engine_.Write(std::exchange(batch_, {})).ok());
    Read read = read_;
    read.set_query(query_.SerializeAsString());
    std::vector<Page> pages;
    steps_ = 0;
    do {
      const absl::Cord body(read.SerializeAsString());
      const kv::Outcome outcome = kv::ReadSeriesPage(scope_, body, engine_).value();
      EXPECT_EQ(outcome.code, kv::OutcomeCode::kOk) << outcome.message;
      Page& page = pages.emplace_back();
      EXPECT_TRUE(page.ParseFromString(std::string(outcome.response)));
      steps_ += page.steps();
      read.set_start(page.resume_key());
      *read.mutable_open_series() = page.open_series();
    } while (!read.start().empty());
    return pages;
  }

  Response Query() {
    const std::unique_ptr<SeriesAnswer> answer = NewQueryAnswer(query_, {});
    for (Page& page : Pages()) EXPECT_TRUE(answer->Take(&page, 0).ok());
    bytes_ = answer->Bytes();
    return Collect(answer.get());
  }

  static Response Collect(SeriesAnswer* answer) {
    Response all;
    do {
      EXPECT_TRUE(all.MergeFromString(std::string(answer->Next())));
    } while (answer->HasMore());
    return all;
  }

  // Lists the total and its series of each point. No size of pages may change that.
  std::string Totals() {
    std::string first;
    for (const uint32_t steps_max : {100'000, 1, 7, 40}) {
      read_.set_steps_max(steps_max);
      std::string text;
      const Response response = Query();
      for (const timeseries::v1::Point& point : response.points())
        absl::StrAppend(&text, text.empty() ? "" : " ", point.total(), "/", point.total_series());
      if (first.empty()) first = text;
      EXPECT_EQ(text, first) << steps_max;
    }
    return first;
  }

  kv::MemoryEngine engine_;
  kv::EngineBatch batch_;
  kv::RangeScope scope_{/*range_id=*/5, /*collection_id=*/11};
  std::string metric_ = "m";
  api::MetricKind kind_ = api::MetricKind::kGauge;
  Read read_;
  timeseries::v1::QueryRequest query_;
  uint64_t steps_ = 0;
  uint64_t bytes_ = 0;
};

TEST_F(QueryAnswerTest, AGaugeOnThreeInstancesHasTheirTotal) {
  for (const uint64_t time_ms : {kStart + kHour - kMinute, kStart + kHour}) {
    Put({{"id", "a"}}, time_ms, 100);
    Put({{"id", "b"}}, time_ms + 1, 30);
    Put({{"id", "c"}}, time_ms + 2, 7);
  }
  EXPECT_EQ(Totals(), "137/3");
  EXPECT_EQ(Query().points(0).histogram().sum(), 274);
  query_.add_group_by("id");
  EXPECT_EQ(Totals(), "100/1 30/1 7/1");
}

TEST_F(QueryAnswerTest, ASeriesLeavesTheTotalAfterFiveMinutesOfSilence) {
  Put({{"id", "a"}}, kStart + kMinute, 100);
  Put({{"id", "b"}}, kStart + 6 * kMinute, 30);
  Put({{"id", "c"}}, kStart + kMinute - kSecond, 7);
  EXPECT_EQ(Totals(), "130/2");
}

TEST_F(QueryAnswerTest, EachShortStepHasTheSeriesThatReportInOthers) {
  for (uint64_t minute = 0; minute < 3; ++minute) {
    const uint64_t time_ms = kStart + kHour - 2 * kMinute + minute * kMinute;
    Put({{"id", "a"}}, time_ms, 100.0 * static_cast<double>(minute + 1));
    Put({{"id", "b"}}, time_ms + 20 * kSecond, 30);
    Put({{"id", "c"}}, time_ms + 40 * kSecond, 7);
  }
  query_.set_from_ms(kStart + kHour - kMinute);
  query_.set_step_ms(10 * kSecond);
  read_.set_look_back_ms(5 * kMinute);
  EXPECT_EQ(Totals(), "237/3 237/3 237/3 337/3 337/3 337/3");
  EXPECT_EQ(Query().cells(), 6u);
}

TEST_F(QueryAnswerTest, AStaleMarkerEndsASeriesAtOnce) {
  const auto put = [this](const char* pod, uint64_t seconds, uint64_t bits) {
    api::Histogram cell;
    cell.AddSample({kStart + kHour - 15 * kSecond + seconds * kSecond, bits});
    Put({{"pod", pod}}, cell.samples()[0].time_ms, cell);
  };
  put("old", 0, absl::bit_cast<uint64_t>(5.0));
  put("old", 15, api::kStaleSampleBits);
  put("new", 15, absl::bit_cast<uint64_t>(2.0));
  EXPECT_EQ(Totals(), "2/1");
}

TEST_F(QueryAnswerTest, ACounterHasNoTotal) {
  kind_ = api::MetricKind::kCounter;
  Put({}, kStart, 3);
  EXPECT_EQ(Totals(), "0/0");
}

TEST_F(QueryAnswerTest, TheLastValueDoesNotDependOnWhichLaneIsFaster) {
  Put({{"id", "a"}}, kStart, 1);
  Put({{"id", "b"}}, kStart, 2);
  read_.set_steps_max(1);
  std::vector<Page> pages = Pages();
  const std::unique_ptr<SeriesAnswer> answer = NewQueryAnswer(query_, {});
  for (size_t lane = pages.size(); lane-- > 0;) ASSERT_TRUE(answer->Take(&pages[lane], lane).ok());
  EXPECT_EQ(Collect(answer.get()).points(0).histogram().last(), 2);
}

TEST_F(QueryAnswerTest, ALabelThatNoSeriesHasGetsANote) {
  Put({{"zone", "a"}}, kStart, 1);
  PutRow(kv::StreamKey(SeriesWith({{"env", "deleted"}}), 7), "");
  Where("zone", "b", /*negated=*/true);
  EXPECT_EQ(Query().notes_size(), 0);
  Where("env", "staging", /*negated=*/true);
  const Response response = Query();
  EXPECT_EQ(response.series(), 1u);
  ASSERT_EQ(response.notes_size(), 1);
  EXPECT_NE(response.notes(0).find("the label `env`"), std::string::npos);
}

TEST_F(QueryAnswerTest, AWideErrorGetsANoteWithItsCause) {
  query_.add_quantiles(0.5);
  api::Histogram fine;
  api::Histogram old(api::CellFormat::kShifted);
  api::Histogram sent;
  for (const double value : {0.0002, 0.00198, 0.00489}) {
    fine.Add(value, kStart);
    old.Add(value, kStart);
  }
  api::Distribution buckets;
  buckets.spans = {{0, 5, 3}};
  ASSERT_TRUE(sent.Add(buckets, kStart));
  Put({}, kStart, fine);
  EXPECT_EQ(Query().notes_size(), 0);
  for (const auto& [cell, cause] : {std::pair(old, "older server"), {sent, "wide buckets"}}) {
    Put({}, kStart, cell);
    const Response response = Query();
    ASSERT_EQ(response.notes_size(), 1);
    EXPECT_NE(response.notes(0).find(cause), std::string::npos);
  }
}

// The reader takes the hour for the time of short cells, as after a time to keep was raised.
TEST_F(QueryAnswerTest, ALongCellCountsIfItReachesIntoTheSpan) {
  api::Histogram cell;
  cell.Add(5, kStart + 50 * kMinute);
  kv::SeriesHead head;
  head.oldest_ms[0] = kStart;
  head.newest_ms = kStart + kHour;
  head.oldest_ms[1] = kStart - kHour;
  const std::string series = SeriesWith({});
  PutRow(series, head.Encode());
  PutRow(kv::CellKey(series, kStart - kHour, 1), cell.Encode());
  for (const int level : {0, 1}) PutRow(kv::CellKey(series, kStart, level), cell.Encode());
  PutRow(kv::CellKey(series, kStart + kHour, 0), cell.Encode());
  for (const uint32_t steps_max : {1, 1000}) {
    read_.set_steps_max(steps_max);
    for (const auto& [minutes, cells] : {std::pair(0u, 3u), {30u, 2u}, {60u, 1u}}) {
      query_.set_from_ms(kStart + minutes * kMinute);
      EXPECT_EQ(Query().points(0).histogram().count(), cells) << minutes;
    }
  }
}

TEST_F(QueryAnswerTest, TheWorkFollowsTheSeriesThatAreSelected) {
  for (int i = 0; i < 101'000; ++i) {
    const bool ended = i != 50'500;
    Put({{"host", absl::StrCat(i % 1000)}, {"user", absl::StrCat(i)}},
        ended ? kStart - 720 * kHour : kStart, 1);
  }
  const Response all = Query();
  EXPECT_EQ(std::pair(all.series(), all.cells()), std::pair(101'000UL, 1UL));
  EXPECT_LT(steps_, 101'000u * 3);
  Where("user", "50500");
  EXPECT_EQ(Query().cells(), 1u);
  EXPECT_LT(steps_, 1000u * 60);
  Where("host", "500");
  EXPECT_EQ(Query().cells(), 1u);
  EXPECT_LT(steps_, 150u);
}

TEST_F(QueryAnswerTest, TheMemoryFollowsThePointsAndNotTheCells) {
  for (int series = 0; series < 20; ++series) {
    for (uint64_t time_ms = kStart; time_ms < kStart + 6 * kHour; time_ms += 10 * kSecond)
      Put({{"id", absl::StrCat(series)}}, time_ms, series);
  }
  query_.set_step_ms(kHour);
  const Response response = Query();
  EXPECT_EQ(response.cells(), 20u * 2160);
  ASSERT_EQ(response.points_size(), 6);
  EXPECT_EQ(response.points(5).total(), 190);
  EXPECT_LT(bytes_, 4000u);
}

TEST_F(QueryAnswerTest, EachMetricIsListedOnceWithARecentCell) {
  for (const char* metric : {"a", "b", "c"}) {
    metric_ = metric;
    kind_ = api::MetricKind::kUnknown;
    for (int i = 0; i < 100; ++i) Put({{"id", absl::StrCat(i)}}, kStart - kHour, 1);
    kind_ = api::MetricKind::kCounter;
    if (metric_ != "b") Put({{"id", "1"}}, kStart, 1);
  }
  read_.set_kind(Read::KIND_METRICS);
  const auto kinds = [this] {
    std::vector<api::MetricKind> all;
    for (const Page& page : Pages()) {
      for (const auto& row : page.rows())
        all.push_back(api::Histogram::Inspect(row.histogram())->kind);
    }
    return all;
  };
  EXPECT_EQ(kinds(), (std::vector{kind_, api::MetricKind::kUnknown, kind_}));
  read_.set_steps_max(1);
  EXPECT_EQ(kinds(), (std::vector{kind_, api::MetricKind::kUnknown, kind_}));
}

TEST_F(QueryAnswerTest, ALabelWithTooManyValuesToHoldHidesNoOtherMetric) {
  for (int i = 0; i < 5000; ++i) Put({{"user", absl::StrCat(i)}, {"zone", "a"}}, kStart, 1);
  metric_ = "n";
  Put({}, kStart, 1);
  read_.set_kind(Read::KIND_SERIES);
  TimeseriesOptions options;
  options.query_bytes_max = 256 << 10;
  const std::unique_ptr<SeriesAnswer> answer = NewMetricsAnswer(options);
  for (Page& page : Pages()) ASSERT_TRUE(answer->Take(&page, 0).value());
  timeseries::v1::ListMetricsResponse list;
  ASSERT_TRUE(list.ParseFromString(std::string(answer->Next())));
  ASSERT_EQ(list.metrics_size(), 2);
  EXPECT_EQ(list.metrics(0).series(), 5000u);
  EXPECT_GT(list.metrics(0).labels(0).values(), 4000u);
  EXPECT_EQ(list.metrics(0).labels(1).values(), 1u);
}

TEST_F(QueryAnswerTest, APageOfTheCellsOfSeriesEndsBetweenBlocks) {
  for (const char* id : {"a", "b", "c"}) {
    for (uint64_t i = 0; i < 8; ++i) Put({{"id", id}}, kStart - kHour + i * 30 * kMinute, 1);
  }
  read_.set_kind(Read::KIND_SERIES_CELLS);
  read_.set_steps_max(1);
  query_.set_to_ms(kStart + 2 * kHour);
  Where("id", "b");
  std::vector<int> sizes;
  for (const Page& page : Pages()) {
    for (const auto& row : page.rows()) {
      EXPECT_EQ(row.key(), SeriesWith({{"id", "b"}}));
      sizes.push_back(row.cells_size());
    }
  }
  EXPECT_EQ(sizes, (std::vector{2, 2}));
}

}  // namespace
}  // namespace rasputin::server
