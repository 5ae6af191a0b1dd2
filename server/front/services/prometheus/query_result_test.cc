// Builds results from cells, and reads them with protobuf's own code.

#include "server/front/services/prometheus/query_result.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/base/casts.h"
#include "absl/strings/str_cat.h"
#include "api/timeseries/series.h"
#include "kv/timeseries/point_chain.h"
#include "kv/timeseries/running_total.h"
#include "kv/timeseries/series_end.h"
#include "prometheus/remote.pb.h"

namespace rasputin::server {
namespace {

class QueryResultTest : public testing::Test {
 protected:
  using Matcher = prometheus::LabelMatcher;
  using Lines = std::vector<std::string>;
  using Matchers = std::vector<std::tuple<std::string, Matcher::Type, std::string>>;

  QueryResultTest() {
    storage::v1::CellLevel* const level = levels_.Add();
    level->set_interval_ms(10'000);
    level->set_buckets_joined(1);
  }

  void AddCell(const std::string& metric, api::LabelViews labels, uint64_t seconds,
               const api::Histogram& cell) {
    storage::v1::TimeseriesRow& row = rows_.emplace_back();
    row.set_key(*api::SeriesKey(metric, &labels));
    row.add_cells()->set_start_ms(seconds / 10 * 10'000);
    row.mutable_cells(0)->set_histogram(cell.Encode());
  }

  void AddSample(const std::string& metric, api::LabelViews labels, uint64_t seconds,
                 double value) {
    api::Histogram cell;
    cell.Describe(api::MetricKind::kSample, "");
    cell.AddSample({seconds * 1000, absl::bit_cast<uint64_t>(value)});
    AddCell(metric, std::move(labels), seconds, cell);
  }

  void AddGrowth(uint64_t seconds, uint64_t stream, const storage::v1::RunningTotal& total,
                 const storage::v1::RunningTotal* before) {
    api::Histogram cell;
    cell.Describe(kv::KindOf(total), "s");
    kv::AddGrowth(total, before, seconds * 1000, &cell);
    ASSERT_TRUE(cell.AddLastPoint({stream, seconds * 1'000'000'000, total.SerializeAsString()}));
    AddCell("a.b", {}, seconds, cell);
  }

  // Gives each point a cell, with a copy of the one before. A point has its time and its total. A
  // lower total is a new baseline.
  void AddStream(uint64_t stream, const std::vector<std::pair<uint64_t, int>>& points,
                 const api::LabelViews& labels = {}) {
    kv::PointChain chain;
    for (const auto& [seconds, total] : points) {
      kv::TotalPoint point{seconds * 1'000'000'000, kv::PointRole::kFromZero, false, like_};
      point.total.set_sum(total);
      if (like_.shape() == storage::v1::RunningTotal::SHAPE_EXPONENTIAL) {
        point.total.set_count(total);
        point.total.mutable_positive()->add_counts(total);
      }
      if (!chain.empty() && total < chain[0].total.sum()) {
        point.role = kv::PointRole::kUncounted;
        chain.clear();
      }
      chain.push_back(point);
      std::string encoded;
      kv::AppendChain(stream, chain, &encoded);
      api::Histogram cell;
      cell.Describe(kv::KindOf(like_), "");
      cell.set_points(encoded);
      AddCell("n", labels, seconds, cell);
      point.role = kv::PointRole::kCopy;
      chain = {point};
    }
  }

  // Gives the rows as ranges do. Returns false if the result is too large.
  bool Drive(uint64_t bytes_max, QueryResult* result) {
    std::stable_sort(rows_.begin(), rows_.end(), [](const auto& a, const auto& b) {
      return std::pair(a.key(), a.cells(0).start_ms()) < std::pair(b.key(), b.cells(0).start_ms());
    });
    std::pair<std::string, std::string> wanted = {"", "\xff"};
    for (;;) {
      for (const auto& row : rows_) {
        if (row.key() < wanted.first || row.key() > wanted.second) continue;
        EXPECT_TRUE(result->Add(row, kv::CellLevels(levels_)));
      }
      const QueryResult::Progress progress = result->Continue();
      if (result->Bytes() > bytes_max) return false;
      if (progress == QueryResult::Progress::kDone) return true;
      wanted = {};
      if (progress == QueryResult::Progress::kWantsCells) wanted = result->wanted();
    }
  }

  // Returns a line for each series from 1,000 to 1,130 seconds, or nullopt if they are too many.
  std::optional<Lines> Read(const Matchers& matchers, uint64_t bytes_max = 1 << 20) {
    query_.set_start_timestamp_ms(1'000'000);
    query_.set_end_timestamp_ms(1'130'000);
    query_.clear_matchers();
    for (const auto& [name, type, value] : matchers) {
      Matcher* const matcher = query_.add_matchers();
      matcher->set_name(name);
      matcher->set_type(type);
      matcher->set_value(value);
    }
    prometheus::Query query = query_;
    const ReaderLabels reader = *ReaderLabels::Make(options_, &query);
    SamplesAnswer answer(/*plain_bytes=*/0);
    QueryResult result({*Selector::Make(query), reader}, 1'130'000, bytes_max, &answer);
    result.set_room(room_);
    if (!Drive(bytes_max, &result)) return std::nullopt;
    answer.EndQuery();
    std::string bytes;
    while (!answer.IsEmpty()) bytes += answer.Take();
    EXPECT_EQ(bytes.size(), answer.ResponseBytes());
    prometheus::ReadResponse response;
    EXPECT_TRUE(response.ParseFromString(bytes));
    const prometheus::QueryResult& decoded = decoded_ = response.results(0);
    Lines lines;
    for (const prometheus::TimeSeries& series : decoded.timeseries()) {
      std::string& line = lines.emplace_back();
      for (const auto& label : series.labels())
        absl::StrAppend(&line, label.name() == kNameLabel ? "" : label.name() + "=", label.value(),
                        " ");
      line.back() = ':';
      for (const auto& sample : series.samples())
        absl::StrAppend(&line, " ", sample.value(), "@", sample.timestamp() / 1000);
    }
    return lines;
  }

  kv::CellLevels::List levels_;
  prometheus::Query query_;
  prometheus::ReadOptions options_;
  storage::v1::RunningTotal like_;  // The shape of the totals of AddStream.
  uint64_t room_ = UINT64_MAX;
  prometheus::QueryResult decoded_;
  std::vector<storage::v1::TimeseriesRow> rows_;
};

// InfluxDB's issue 19831 had patterns without anchors, and Prometheus's 3401 lost series by `.*`.
TEST_F(QueryResultTest, PatternsAreAnchoredAndAMissingLabelIsEmpty) {
  AddSample("gc", {}, 1000, 1);
  AddSample("gc", {{"q", "0"}}, 1000, 2);
  AddSample("gc", {{"q", "0.5"}}, 1000, 3);
  EXPECT_EQ(Read({{"q", Matcher::RE, "0+"}}), Lines{"gc q=0: 2@1000"});
  EXPECT_EQ(Read({{"q", Matcher::RE, ""}}), Lines{"gc: 1@1000"});
  EXPECT_EQ(Read({{"q", Matcher::NRE, ".+"}}), Lines{"gc: 1@1000"});
  EXPECT_EQ(Read({{"q", Matcher::RE, ".*"}})->size(), 3u);
  EXPECT_EQ(Read({{"q", Matcher::NEQ, "0"}, {"q", Matcher::NEQ, ""}}), Lines{"gc q=0.5: 3@1000"});
  EXPECT_EQ(Read({{kNameLabel, Matcher::RE, "g"}}), Lines{});
}

// Prometheus's issue 12605 had series that were unsorted, and equal, once labels were added.
TEST_F(QueryResultTest, SeriesAreSortedAndJoinedUnderTheirFinalLabels) {
  api::Histogram gauge;
  gauge.Describe(api::MetricKind::kGauge, "");
  gauge.Add(7, 1'010'000);
  AddCell("a.b", {{"x.y", "1"}}, 1010, gauge);
  for (const uint64_t seconds : {999, 1000, 1010, 1130, 1131})
    AddSample("a_b", {{"x_y", "1"}}, seconds, 5);
  AddSample("b", {{"Z", "1"}}, 1000, 1);
  EXPECT_EQ(Read({}), (Lines{"Z=1 b: 1@1000", "a_b x_y=1: 5@1000 7@1010 5@1130"}));
  query_.mutable_hints()->set_func("series");
  EXPECT_EQ(Read({}), (Lines{"Z=1 b:", "a_b x_y=1:"}));
}

TEST_F(QueryResultTest, ACounterBeginsAtItsSendersTotalAndGoesOnOverARestart) {
  std::vector<storage::v1::RunningTotal> totals(4);
  for (int i = 0; i < 3; ++i) totals[i].set_sum(500 + 10 * i);
  totals[3].set_sum(4);
  AddGrowth(1000, 1, totals[1], totals.data());
  AddGrowth(1060, 1, totals[2], &totals[1]);
  AddGrowth(1120, 2, totals[3], nullptr);
  EXPECT_EQ(Read({}), Lines{"a_b_seconds_total: 510@1000 520@1060 524@1120"});
}

TEST_F(QueryResultTest, AHistogramHasEachBoundOfItsSenderAlsoWhileNothingHappens) {
  storage::v1::RunningTotal total;
  total.set_shape(storage::v1::RunningTotal::SHAPE_EXPLICIT);
  total.set_count(3);
  total.set_sum(9);
  for (const double bound : {0.1, 0.5, 2.0}) total.add_bounds(bound);
  for (const uint64_t count : {0, 2, 0, 1}) total.add_counts(count);
  AddGrowth(1000, 1, total, &total);
  EXPECT_EQ(Read({}),
            (Lines{"a_b_seconds_bucket le=+Inf: 3@1000", "a_b_seconds_bucket le=0.1: 0@1000",
                   "a_b_seconds_bucket le=0.5: 2@1000", "a_b_seconds_bucket le=2: 2@1000",
                   "a_b_seconds_count: 3@1000", "a_b_seconds_sum: 9@1000"}));
  EXPECT_EQ(Read({{"le", Matcher::EQ, "0.5"}}), Lines{"a_b_seconds_bucket le=0.5: 2@1000"});
}

TEST_F(QueryResultTest, PlainValuesOfAllSeriesShareDerivedBounds) {
  for (const auto& [zone, value] : {std::pair("a", 1.0), std::pair("b", 4.0)}) {
    api::Histogram cell;
    cell.Add(value, 1'000'000);
    AddCell("v", {{"z", zone}}, 1000, cell);
  }
  EXPECT_EQ(Read({{"le", Matcher::RE, "1|4"}}), (Lines{"v_bucket le=1 z=a: 1@1000 1@1060 1@1120",
                                                       "v_bucket le=1 z=b: 0@1000 0@1060 0@1120",
                                                       "v_bucket le=4 z=a: 1@1000 1@1060 1@1120",
                                                       "v_bucket le=4 z=b: 1@1000 1@1060 1@1120"}));
  EXPECT_EQ(Read({{kNameLabel, Matcher::EQ, "v"}}), (Lines{"v z=a: 1@1000", "v z=b: 4@1000"}));
}

TEST_F(QueryResultTest, SeriesThatExceedTheRoomAreReadAgainInTheirFinalOrder) {
  api::Histogram cell;
  cell.Add(2, 1'000'000);
  for (const char* metric : {"a", "b"}) {
    for (int i = 0; i < 20; ++i) {
      const std::string value = absl::StrCat(i);
      AddCell(metric, {{"z", value}}, 1000, cell);
      for (uint64_t at = 1000; at < 1130; ++at) AddSample(metric, {{"Z", value}}, at, i);
    }
  }
  const Matchers matchers = {{kNameLabel, Matcher::RE, "a|b|a_bucket"}};
  const std::optional<Lines> whole = Read(matchers);
  ASSERT_EQ(whole->size(), 140u);
  EXPECT_EQ(Read(matchers, 200'000), std::nullopt);
  for (const uint64_t room : {0, 30'000, 100'000}) {
    room_ = room;
    EXPECT_EQ(Read(matchers, 200'000), whole) << room;
  }
}

TEST_F(QueryResultTest, TheReadersLabelsAreHiddenUnlessAQueryNeedsThem) {
  options_.add_external_labels()->set_name("site");
  options_.mutable_external_labels(0)->set_value("here");
  AddSample("up", {{"site", "here"}, {"z", "1"}}, 1000, 1);
  AddSample("up", {{"site", "there"}}, 1000, 2);
  EXPECT_EQ(Read({}), (Lines{"up site=there: 2@1000", "up z=1: 1@1000"}));
  EXPECT_EQ(Read({{"site", Matcher::EQ, ""}}), Lines{"up z=1: 1@1000"});
  EXPECT_EQ(Read({{"site", Matcher::NEQ, "there"}}), Lines{"up z=1: 1@1000"});
  EXPECT_EQ(Read({{"site", Matcher::EQ, "here"}}), Lines{"up site=here z=1: 1@1000"});
}

TEST_F(QueryResultTest, AnotherReplicaOnlyFillsTheGapsOfTheReadersOwn) {
  options_.set_replica_label("r");
  for (const uint64_t at : {1015, 1035, 1115}) AddSample("up", {{"r", "a"}}, at, 1);
  for (uint64_t at = 1000; at < 1090; at += 20) AddSample("up", {{"r", "b"}}, at, 2);
  EXPECT_EQ(Read({}), Lines{"up: 1@1015 1@1035 2@1060 2@1080 1@1115"});
  options_.add_external_labels()->set_name("r");
  options_.mutable_external_labels(0)->set_value("b");
  EXPECT_EQ(Read({}), Lines{"up: 2@1000 2@1020 2@1040 2@1060 2@1080"});
  EXPECT_EQ(Read({{"r", Matcher::EQ, "a"}}), Lines{"up r=a: 1@1015 1@1035 1@1115"});
}

TEST_F(QueryResultTest, AnExponentialHistogramIsNativeUnderItsBareName) {
  std::vector<storage::v1::RunningTotal> totals(3);
  for (int i = 0; i < 3; ++i) {
    totals[i].set_shape(storage::v1::RunningTotal::SHAPE_EXPONENTIAL);
    totals[i].set_scale(i < 2 ? 3 : 2);
    totals[i].set_count(10 + i);
    totals[i].mutable_positive()->set_offset(i < 2 ? 9 : 4);
    totals[i].mutable_positive()->add_counts(10 + i);
  }
  AddGrowth(1000, 1, totals[1], totals.data());
  AddGrowth(1060, 1, totals[2], &totals[1]);
  ASSERT_EQ(Read({{kNameLabel, Matcher::EQ, "a_b_seconds"}}), Lines{"a_b_seconds:"});
  std::string text;
  for (const prometheus::Histogram& one : decoded_.timeseries(0).histograms()) {
    absl::StrAppend(&text, one.schema(), "/", one.positive_spans(0).offset(), ":",
                    one.positive_counts(0), "@", one.timestamp() / 1000, " ");
  }
  EXPECT_EQ(text, "2/5:11@1000 2/5:12@1060 ");
  EXPECT_NE(Read({})->front(), "a_b_seconds:");
}

TEST_F(QueryResultTest, StreamsThatOverlapAreSeriesOfTheirOwnAndARestartIsNone) {
  AddStream(7, {{945, 1}, {1005, 2}, {1065, 3}, {1125, 4}});
  AddStream(8, {{960, 10}, {1020, 20}});
  AddStream(5, {{1080, 5}});
  const Lines both = {"n_total: 2@1005 3@1065 4@1125",
                      "n_total rasputin_stream=2: 20@1020 25@1080"};
  EXPECT_EQ(Read({}), both);
  EXPECT_EQ(Read({{kStreamLabel, Matcher::EQ, ""}}), Lines{both[0]});
  EXPECT_EQ(Read({{kStreamLabel, Matcher::EQ, "2"}}), Lines{both[1]});
}

TEST_F(QueryResultTest, TheNumberOfAStreamDoesNotDependOnWhichReportsFirst) {
  AddStream(8, {{945, 1}, {1005, 2}});
  AddStream(7, {{960, 10}, {1020, 20}});
  EXPECT_EQ(Read({}), (Lines{"n_total: 20@1020", "n_total rasputin_stream=2: 2@1005"}));
}

TEST_F(QueryResultTest, TracksAreSortedAmongOtherSeriesAndASendersLabelYields) {
  for (const api::LabelViews& labels : {api::LabelViews{{"z", "1"}}, api::LabelViews{{"z", "3"}}}) {
    AddStream(7, {{1000, 1}, {1060, 2}}, labels);
    AddStream(8, {{1030, 3}}, labels);
  }
  AddStream(7, {{1000, 4}}, {{"z", "2"}});
  AddStream(7, {{1000, 5}}, {{"rasputin.stream", "2"}, {"z", "1"}});
  for (const uint64_t room : {0, 1 << 20}) {
    room_ = room;
    EXPECT_EQ(
        Read({}),
        (Lines{"n_total exported_rasputin_stream=2 z=1: 5@1000",
               "n_total rasputin_stream=2 z=1: 3@1030", "n_total rasputin_stream=2 z=3: 3@1030",
               "n_total z=1: 1@1000 2@1060", "n_total z=2: 4@1000", "n_total z=3: 1@1000 2@1060"}));
  }
}

TEST_F(QueryResultTest, ThousandsOfStreamsShareFewTracksAndLoseNothing) {
  for (uint64_t i = 0; i < 2000; ++i) AddStream(10 + i, {{1000 + i % 100, 0}, {1020 + i % 100, 2}});
  ASSERT_EQ(Read({}, 4 << 20)->size(), StreamTracks::kTracksMax);
  double sum = 0;
  for (const auto& series : decoded_.timeseries()) sum += series.samples().rbegin()->value();
  EXPECT_EQ(sum, 4000);
}

TEST_F(QueryResultTest, TheBaselineAfterALastingFallAddsNothing) {
  AddStream(7, {{1000, 50}, {1030, 60}, {1060, 5}, {1090, 7}});
  EXPECT_EQ(Read({}), Lines{"n_total: 50@1000 60@1030 62@1090"});
}

TEST_F(QueryResultTest, TheEndOfASeriesEndsEachTrack) {
  AddStream(7, {{1000, 1}, {1060, 2}});
  AddStream(8, {{1030, 3}});
  api::Histogram end;
  end.Describe(api::MetricKind::kCounter, "");
  kv::NoteEnd(1'090'000, &end);
  AddCell("n", {}, 1090, end);
  EXPECT_EQ(Read({}), (Lines{"n_total: 1@1000 2@1060 nan@1090",
                             "n_total rasputin_stream=2: 3@1030 nan@1090"}));
}

TEST_F(QueryResultTest, AHistogramHasItsTracksInBothForms) {
  like_.set_shape(storage::v1::RunningTotal::SHAPE_EXPONENTIAL);
  AddStream(7, {{1000, 1}, {1060, 2}});
  AddStream(8, {{1030, 3}});
  EXPECT_EQ(
      Read({{"le", Matcher::EQ, "+Inf"}}),
      (Lines{"n_bucket le=+Inf: 1@1000 2@1060", "n_bucket le=+Inf rasputin_stream=2: 3@1030"}));
  ASSERT_EQ(Read({{kNameLabel, Matcher::EQ, "n"}}), (Lines{"n:", "n rasputin_stream=2:"}));
  EXPECT_EQ(decoded_.timeseries(0).histograms(1).count_float(), 2);
  EXPECT_EQ(decoded_.timeseries(1).histograms(0).count_float(), 3);
}

TEST_F(QueryResultTest, AResultIsWholeOrTooLargeAtAnyLimit) {
  api::Histogram cell;
  for (int i = 1; i < 50; ++i) cell.Add(i, 1'000'000);
  AddCell("v", {}, 1000, cell);
  AddSample("w", {}, 1000, 1);
  const std::optional<Lines> whole = Read({});
  ASSERT_TRUE(whole.has_value());
  int refused = 0;
  for (uint64_t bytes = 0; bytes < 20'000; bytes += 97) {
    const std::optional<Lines> lines = Read({}, bytes);
    refused += lines.has_value() ? 0 : 1;
    EXPECT_EQ(lines.value_or(*whole), *whole) << bytes;
  }
  EXPECT_GT(refused, 20);
}

}  // namespace
}  // namespace rasputin::server
