// The remote write and the remote read of Prometheus, with damaged messages.

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "api/timeseries/histogram.h"
#include "api/timeseries/series.h"
#include "prometheus/remote.pb.h"
#include "server/front/calls/prometheus/query_result.h"
#include "server/front/calls/prometheus/write_reader.h"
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
      EXPECT_TRUE(cell.AddMark({1, (*random)(), Mutated(random, "")}));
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
  TryInputs({std::string(query.GetTypeName()), 1, 2'000},
            [&](Random* random, uint64_t, bool* accepted) {
              if (!query.ParseFromString(AnyInput(random, &query))) return;
              if ((*random)() % 2 == 0) query.clear_matchers();
              absl::StatusOr<server::Selector> selector = server::Selector::Make(query);
              *accepted = selector.ok();
              ASSERT_TRUE(selector.ok() || absl::IsInvalidArgument(selector.status()));
              if (!selector.ok()) return;
              const server::SampleWindow window = selector->window();
              server::QueryResult result(*std::move(selector), 7'200'000, kBytesMax);
              ASSERT_TRUE(result.Add(AnySeriesRow(random, levels), levels));
              while (!result.Continue()) {
                if (result.Bytes() > kBytesMax) return;
              }
              prometheus::QueryResult decoded;
              ASSERT_TRUE(decoded.ParseFromString(std::string(result.encoded())));
              for (const prometheus::TimeSeries& series : decoded.timeseries()) {
                int64_t before = -1;
                for (const prometheus::Sample& sample : series.samples()) {
                  ASSERT_TRUE(window.Contains(sample.timestamp()));
                  ASSERT_LT(std::exchange(before, sample.timestamp()), sample.timestamp());
                  ++samples;
                }
              }
            });
  EXPECT_GT(samples, 0u);
}

}  // namespace
}  // namespace rasputin::fuzz
