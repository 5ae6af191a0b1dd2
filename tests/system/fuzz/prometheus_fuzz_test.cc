// The remote write and the remote read of Prometheus, with damaged messages.

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "api/timeseries/histogram.h"
#include "api/timeseries/series.h"
#include "kv/timeseries/running_total.h"
#include "prometheus/remote.pb.h"
#include "server/front/services/prometheus/chunk_formats.h"
#include "server/front/services/prometheus/native_buckets.h"
#include "server/front/services/prometheus/query_result.h"
#include "server/front/services/prometheus/write_reader.h"
#include "tests/system/fuzz/inputs.h"
#include "tests/system/fuzz/trial.h"

namespace rasputin::fuzz {
namespace {

// Most series would be refused for their labels, before their samples are read.
void NameMostSeries(Random* random, prometheus::WriteRequest* request) {
  for (prometheus::TimeSeries& series : *request->mutable_timeseries()) {
    if ((*random)() % 4 == 0) continue;
    if ((*random)() % 2 == 0) series.clear_labels();
    prometheus::Label* const name = series.add_labels();
    name->set_name("__name__");
    name->set_value("up");
  }
}

TEST(FuzzPrometheus, AWriteIsRefusedOrEachOfItsSamplesIsInACellOrInARefusal) {
  prometheus::WriteRequest request;
  size_t kept = 0;
  TryInputs({std::string(request.GetTypeName()), 1, 3'000}, [&](Random* random, uint64_t,
                                                                bool* accepted) {
    Fill(random, &request);
    NameMostSeries(random, &request);
    std::string bytes = request.SerializeAsString();
    const bool damaged = (*random)() % 3 != 0;
    if (damaged) bytes = Mutated(random, std::move(bytes));
    server::WriteReader reader;
    const absl::Status opened = reader.Open(Fragmented(random, bytes), {});
    *accepted = opened.ok();
    ASSERT_TRUE(opened.ok() || (damaged && absl::IsInvalidArgument(opened))) << opened;
    size_t points = 0;
    while (!reader.AtEnd()) {
      const server::CellPortion portion = reader.Next();
      for (const auto& cell : portion.cells) {
        if (cell.stream() != 0) continue;  // The next test checks native histograms.
        api::Histogram samples;
        ASSERT_TRUE(samples.AddEncoded(cell.histogram()));
        ASSERT_EQ(samples.samples().at(0).time_ms, cell.time_ms());
      }
      kept += portion.cells.size();
      points += portion.cells.size();
      for (const server::RefusedPoints& refused : portion.refused) points += refused.points;
    }
    if (damaged) return;
    size_t times = 0;
    for (const prometheus::TimeSeries& series : request.timeseries()) {
      for (int i = 0; i < series.samples_size(); ++i)
        times += i == 0 || series.samples(i).timestamp() != series.samples(i - 1).timestamp();
    }
    ASSERT_GE(points, times);
  });
  EXPECT_GT(kept, 0u);
}

// Most histograms are valid, and the others nearly.
prometheus::Histogram AnyNative(Random* random) {
  prometheus::Histogram native;
  const bool is_float = (*random)() % 2 == 0;
  native.set_timestamp(static_cast<int64_t>((*random)() % 1000));
  native.set_schema((*random)() % 4 == 0 ? -53 : static_cast<int32_t>((*random)() % 14) - 4);
  for (int i = 0; i < 20 && native.schema() == -53; ++i) native.add_custom_values(i);
  if ((*random)() % 4 == 0) native.set_reset_hint(prometheus::Histogram::GAUGE);
  int64_t total = 0;
  int64_t before = 0;
  for (uint64_t buckets = (*random)() % 5; buckets > 0; --buckets) {
    const auto count = static_cast<int64_t>((*random)() % 100);
    prometheus::BucketSpan* const span = native.add_positive_spans();
    span->set_offset(static_cast<int32_t>((*random)() % ((*random)() % 8 == 0 ? 1 << 21 : 4)));
    span->set_length(1);
    total += count;
    native.add_positive_counts(static_cast<double>(count));
    native.add_positive_deltas(count - std::exchange(before, count));
  }
  is_float ? native.set_count_float(static_cast<double>(total)) : native.set_count_int(total);
  prometheus::Histogram damaged;
  return (*random)() % 4 == 0 &&
                 damaged.ParseFromString(Mutated(random, native.SerializeAsString()))
             ? damaged
             : native;
}

TEST(FuzzPrometheus, AWriteOfVersion2IsRefusedOrItsNativeHistogramsArePossibleTotals) {
  prometheus::WriteRequestV2 request;
  size_t kept = 0;
  TryInputs({std::string(request.GetTypeName()), 1, 3'000},
            [&](Random* random, uint64_t, bool* accepted) {
              Fill(random, &request);
              *request.add_symbols() = "__name__";
              for (prometheus::WriteRequestV2::Series& series : *request.mutable_timeseries()) {
                if ((*random)() % 16 != 0) series.clear_labels_refs();
                for (int i = 0; i < 2; ++i) series.add_labels_refs(request.symbols_size() - 1);
                *series.add_histograms() = AnyNative(random);
              }
              std::string bytes = request.SerializeAsString();
              if ((*random)() % 2 == 0) bytes = Mutated(random, std::move(bytes));
              server::WriteReader reader;
              const absl::Status opened = reader.Open(Fragmented(random, bytes), {});
              *accepted = opened.ok();
              ASSERT_TRUE(opened.ok() || absl::IsInvalidArgument(opened)) << opened;
              while (!reader.AtEnd()) {
                for (const auto& cell : reader.Next().cells) {
                  if (cell.stream() == 0) continue;
                  storage::v1::RunningTotal total;
                  ASSERT_TRUE(kv::DecodeTotal(cell.total(), &total));
                  ASSERT_FALSE(total.native().empty());
                  ++kept;
                }
              }
            });
  EXPECT_GT(kept, 0u);
}

prometheus::ReadHints AnyHints(Random* random) {
  const char* const functions[] = {"", "rate", "irate", "max_over_time"};
  prometheus::ReadHints hints;
  hints.set_func(functions[(*random)() % 4]);
  for (const auto set : {&prometheus::ReadHints::set_step_ms, &prometheus::ReadHints::set_start_ms,
                         &prometheus::ReadHints::set_end_ms, &prometheus::ReadHints::set_range_ms})
    (hints.*set)(static_cast<int64_t>((*random)() >> ((*random)() % 8 == 0 ? 0 : 41)));
  return hints;
}

// Its cells overlap, and have any kind.
storage::v1::TimeseriesRow AnySeriesRow(Random* random, const kv::CellLevels& levels) {
  storage::v1::TimeseriesRow row;
  api::LabelViews labels = {{"__name__", "a"}, {"le", (*random)() % 2 == 0 ? "1" : ""}};
  row.set_key(*api::SeriesKey("a", &labels));
  for (uint64_t time_ms = (*random)() % 1000; time_ms < 7'200'000;
       time_ms += (*random)() % 900'000) {
    api::Histogram cell;
    cell.Describe(static_cast<api::MetricKind>((*random)() % 5), "");
    cell.Add(static_cast<double>((*random)() % 7) - 3, (*random)() % 2 == 0 ? time_ms : 0);
    if ((*random)() % 8 == 0) cell.AddSample({time_ms, (*random)()});
    if ((*random)() % 4 == 0) {
      EXPECT_TRUE(cell.AddLastPoint({1, (*random)(), Mutated(random, "")}));
    }
    if ((*random)() % 3 == 0) {
      storage::v1::RunningTotal total;
      total.set_native(AnyNative(random).SerializeAsString());
      EXPECT_TRUE(cell.AddLastPoint({2, time_ms * 1'000'000, total.SerializeAsString()}));
    }
    storage::v1::SeriesCell* const stored = row.add_cells();
    stored->set_level((*random)() % 2);
    stored->set_start_ms(levels.StartOf(static_cast<int>(stored->level()), time_ms));
    stored->set_histogram(cell.Encode());
  }
  return row;
}

TEST(FuzzPrometheus, AQueryIsRefusedOrItsSamplesAscendWithinItsSpan) {
  kv::CellLevels::List list;
  for (const uint64_t interval_ms : {10'000, 3'600'000}) {
    list.Add()->set_interval_ms(interval_ms);
    list.rbegin()->set_buckets_joined(1);
  }
  const kv::CellLevels levels(list);
  constexpr uint64_t kBytesMax = 256 << 10;
  prometheus::Query query;
  size_t samples = 0;
  size_t histograms = 0;
  TryInputs({std::string(query.GetTypeName()), 1, 2'000},
            [&](Random* random, uint64_t, bool* accepted) {
              if (!query.ParseFromString(AnyInput(random, &query))) return;
              if ((*random)() % 2 == 0) query.clear_matchers();
              absl::StatusOr<server::Selector> selector = server::Selector::Make(query);
              *accepted = selector.ok();
              ASSERT_TRUE(selector.ok() || absl::IsInvalidArgument(selector.status()));
              if (!selector.ok()) return;
              const server::SampleWindow window = selector->window();
              server::SamplesAnswer answer(/*plain_bytes=*/(*random)() % 1000);
              server::QueryResult result(
                  {*std::move(selector), {}, server::StepFilter::For(AnyHints(random))}, 7'200'000,
                  kBytesMax, &answer);
              ASSERT_TRUE(result.Add(AnySeriesRow(random, levels), levels));
              while (result.Continue() != server::QueryResult::Progress::kDone) {
                if (result.Bytes() > kBytesMax) return;
              }
              answer.EndQuery();
              std::string bytes;
              while (!answer.IsEmpty()) bytes += answer.Take();
              prometheus::ReadResponse response;
              ASSERT_TRUE(response.ParseFromString(bytes));
              const prometheus::QueryResult& decoded = response.results(0);
              for (const prometheus::TimeSeries& series : decoded.timeseries()) {
                int64_t before = -1;
                for (const prometheus::Sample& sample : series.samples()) {
                  ASSERT_TRUE(window.Contains(sample.timestamp()));
                  ASSERT_LT(std::exchange(before, sample.timestamp()), sample.timestamp());
                  ++samples;
                }
                for (const prometheus::Histogram& histogram : series.histograms()) {
                  ASSERT_TRUE(window.Contains(histogram.timestamp()));
                  ASSERT_TRUE(server::NativeBuckets::FromMessage(histogram).ok());
                  ASSERT_FALSE(server::ChunkOfHistogram(histogram).data().empty());
                  ++histograms;
                }
              }
            });
  EXPECT_GT(samples, 0u);
  EXPECT_GT(histograms, 0u);
}

}  // namespace
}  // namespace rasputin::fuzz
