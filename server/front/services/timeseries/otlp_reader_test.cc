// Checks what becomes of the points of OTLP, and the tally of refusals.

#include "server/front/services/timeseries/otlp_reader.h"

#include <chrono>
#include <cstdint>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "api/timeseries/histogram.h"
#include "api/timeseries/series.h"
#include "google/protobuf/text_format.h"
#include "gtest/gtest.h"
#include "kv/timeseries/running_total.h"
#include "kv/timeseries/series_end.h"
#include "otlp/otlp.pb.h"
#include "server/front/services/timeseries/refusal_tally.h"

namespace rasputin::server {
namespace {

using Export = opentelemetry::proto::collector::metrics::v1::ExportMetricsServiceRequest;

std::string Attribute(const std::string& key, const std::string& text) {
  return absl::StrCat("attributes { key: '", key, "' value { string_value: '", text, "' } } ");
}

// The point has the time 9 s and 7 ns.
std::string CounterOf(const std::string& point = "") {
  return absl::StrCat("name: 'hits' unit: '1' sum { aggregation_temporality: 2 is_monotonic: true ",
                      "data_points { time_unix_nano: 9000000007 as_int: 5 ", point, " } }");
}

CellPortion ReadExport(const std::string& resource, const std::string& metric,
                       const IngestTarget& target = {}, const std::string& scope = "") {
  Export request;
  EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(
      absl::StrCat("resource_metrics { resource { ", resource, " } scope_metrics { scope { ", scope,
                   " } metrics { ", metric, " } } }"),
      &request));
  OtlpReader reader;
  EXPECT_TRUE(reader.Open(absl::Cord(request.SerializeAsString()), target).ok());
  CellPortion portion = reader.Next();
  EXPECT_TRUE(reader.AtEnd());
  reader.Answer({});
  return portion;
}

std::string LabelsOfCell(const storage::v1::RecordedCell& cell) {
  absl::string_view series = cell.series();
  std::vector<std::string> parts = {api::Unescaped(api::TakeEscaped(&series))};
  api::ForEachLabel(series, [&parts](absl::string_view name, absl::string_view value) {
    parts.push_back(api::Unescaped(name) + "=" + api::Unescaped(value));
  });
  return absl::StrJoin(parts, " ");
}

TEST(OtlpReader, KeepsTheResourceAttributesThatTheCollectionChooses) {
  const std::string resource = Attribute("team", "a") + Attribute("k8s.pod.name", "p") +
                               Attribute("k8s.pod.uid", "u") + Attribute("service.name", "shop") +
                               Attribute("deployment.environment.name", "staging");
  const std::pair<std::vector<std::string>, std::string> cases[] = {
      {{}, "hits deployment.environment.name=staging k8s.pod.name=p service.name=shop"},
      {{"default", "team"},
       "hits deployment.environment.name=staging k8s.pod.name=p service.name=shop team=a"},
      {{"k8s.*"}, "hits k8s.pod.name=p k8s.pod.uid=u"},
      {{"none"}, "hits"}};
  for (const auto& [chosen, labels] : cases) {
    IngestTarget target;
    for (const std::string& name : chosen) target.options.add_resource_attributes(name);
    EXPECT_EQ(LabelsOfCell(ReadExport(resource, CounterOf(), target).cells.at(0)), labels);
  }
  const std::string own = Attribute("service.name", "first") + Attribute("service.name", "own");
  EXPECT_EQ(LabelsOfCell(ReadExport(Attribute("service.name", "shop"), CounterOf(own)).cells.at(0)),
            "hits service.name=own");
}

TEST(OtlpReader, AStreamDependsOnAllThatTellsSendersApartButNotOnOrder) {
  const std::string a = Attribute("a", "1");
  const std::string b = Attribute("b", "2");
  const auto stream = [](const std::string& resource, const std::string& point,
                         const std::string& scope = "") {
    return ReadExport(resource, CounterOf(point), {}, scope).cells.at(0).stream();
  };
  EXPECT_EQ(stream(a + b, a + b), stream(b + a, b + a));
  const std::set<uint64_t> streams = {stream("", ""),
                                      stream(a, ""),
                                      stream("", a),
                                      stream("", "", a),
                                      stream("", "", "name: 'library'"),
                                      stream("", "", "version: 'library'"),
                                      stream("", "attributes { key: 'a' value { int_value: 1 } }"),
                                      stream("", "start_time_unix_nano: 1")};
  EXPECT_EQ(streams.size(), 8u);
  // With another hash, each live sender would count anew after an upgrade.
  EXPECT_EQ(stream(a, b + "start_time_unix_nano: 1", "name: 'library'"), 0x2e6a4eb603ea5df2u);
}

TEST(OtlpReader, AnSdkWithAnInstanceIdIsOneStreamWhateverIsAddedToItsResource) {
  const std::string sdk = Attribute("telemetry.sdk.name", "x");
  const std::string id = Attribute("service.instance.id", "a");
  const std::string added = Attribute("os.type", "linux");
  const auto cell = [](const std::string& resource, const std::string& scope = "", int start = 1) {
    const std::string point = absl::StrCat("start_time_unix_nano: ", start);
    return ReadExport(resource, CounterOf(point), {}, scope).cells.at(0);
  };
  EXPECT_EQ(cell(sdk + id).stream(), cell(sdk + id + added).stream());
  EXPECT_NE(cell(sdk + id).former_stream(), cell(sdk + id + added).former_stream());
  std::set<uint64_t> streams = {cell(sdk + id).stream(), cell(sdk + id, "", 2).stream(),
                                cell(sdk + id, "version: '2'").stream(),
                                cell(sdk + Attribute("service.instance.id", "b")).stream()};
  for (const char* name : {"service.name", "service.namespace", "process.pid"})
    streams.insert(cell(sdk + id + Attribute(name, "7")).stream());
  EXPECT_EQ(streams.size(), 7u);
  for (const auto& other : {cell(sdk), cell(id), cell(sdk + id, "", 0),
                            cell(sdk + id, "name: 'spanmetricsconnector'")}) {
    EXPECT_EQ(other.former_stream(), 0u);
  }
}

TEST(OtlpReader, AskingForFirstTotalsMakesNoNewStream) {
  const std::string counter = CounterOf("start_time_unix_nano: 1");
  const CellPortion asking = ReadExport(Attribute("rasputin.count_first_totals", "true"), counter);
  EXPECT_EQ(asking.cells.at(0).stream(), ReadExport("", counter).cells.at(0).stream());
  EXPECT_NE(asking.cells.at(0).former_stream(), 0u);
}

TEST(OtlpReader, AHostsFirstTotalCountsOnlyIfItsSenderSaysSoOrAReceiverFindsItYoung) {
  const std::string sdk = Attribute("telemetry.sdk.name", "x");
  for (const char* name : {"system.cpu.time", "container.cpu.time"}) {
    const std::string metric =
        absl::StrCat("name: '", name, "' sum { aggregation_temporality: 2 is_monotonic: true ",
                     "data_points { as_int: 5 start_time_unix_nano: 1 time_unix_nano: 9000000 } }");
    const CellPortion plain = ReadExport(sdk, metric);
    EXPECT_TRUE(plain.cells.at(0).may_be_counted());
    EXPECT_EQ(plain.started.at(0).proof, StartedPoint::Proof::kNone);
    const std::string says_so = sdk + Attribute("rasputin.count_first_totals", "true");
    EXPECT_FALSE(ReadExport(says_so, metric).cells.at(0).may_be_counted());
    const CellPortion scraped = ReadExport("", metric, {}, "name: 'otelcol/hostmetricsreceiver'");
    EXPECT_FALSE(scraped.cells.at(0).may_be_counted());
  }
}

TEST(OtlpReader, AStreamThatBeganBeforeItsLabelsChangedMayBeCounted) {
  IngestTarget target;
  target.options.set_resource_attributes_changed_ms(5000);
  for (const uint64_t start_ms : {4999, 5000}) {
    const std::string start = absl::StrCat("start_time_unix_nano: ", start_ms * 1'000'000);
    EXPECT_EQ(ReadExport("", CounterOf(start), target).cells.at(0).may_be_counted(),
              start_ms < 5000);
  }
}

TEST(OtlpReader, APointWithoutDurationMayBeCountedUnlessAnSdkSendsIt) {
  const std::string counter = CounterOf("start_time_unix_nano: 9000000007");
  EXPECT_TRUE(ReadExport("", counter).cells.at(0).may_be_counted());
  EXPECT_FALSE(
      ReadExport(Attribute("telemetry.sdk.name", "x"), counter).cells.at(0).may_be_counted());
  const CellPortion scraped = ReadExport(Attribute("telemetry.sdk.name", "x"), counter, {},
                                         "name: 'otelcol/prometheusreceiver'");
  EXPECT_TRUE(scraped.cells.at(0).may_be_counted());
}

TEST(OtlpReader, AFirstTotalCountsInFullOnlyIfItIsYoung) {
  const auto has_past = [](const std::string& resource, uint64_t minute) {
    const std::string point = absl::StrCat(
        "name: 'hits' sum { aggregation_temporality: 2 is_monotonic: true data_points "
        "{ as_int: 5 start_time_unix_nano: 1 time_unix_nano: ",
        minute * 60'000'000'000, " } }");
    return ReadExport(resource, point).cells.at(0).may_be_counted();
  };
  for (const std::string& resource : {Attribute("telemetry.sdk.name", "x"), std::string()}) {
    EXPECT_FALSE(has_past(resource, 5));
    EXPECT_TRUE(has_past(resource, 6));
    EXPECT_TRUE(ReadExport(resource, CounterOf()).cells.at(0).may_be_counted());
  }
}

TEST(OtlpReader, AStartFarAheadDoesNotMakeAStreamYoung) {
  for (const uint64_t second : {10, 3600}) {
    const std::string start = absl::StrCat("start_time_unix_nano: ", second * 1'000'000'000);
    EXPECT_EQ(ReadExport("", CounterOf(start)).cells.at(0).may_be_counted(), second == 3600);
  }
}

TEST(OtlpReader, ASenderIdentityOutlastsWhatACollectorChanges) {
  const auto identity = [](const std::string& resource, const std::string& scope,
                           const std::string& start = "1") {
    const CellPortion portion =
        ReadExport(resource, CounterOf("start_time_unix_nano: " + start), {}, scope);
    storage::v1::RunningTotal total;
    EXPECT_TRUE(kv::DecodeTotal(portion.cells.at(0).total(), &total));
    EXPECT_EQ(total.lineage(), 0u);
    return portion.cells.at(0).lineage();
  };
  EXPECT_EQ(identity("", ""), identity(Attribute("os.type", "linux"), "version: '2'"));
  const std::set<uint32_t> identities = {0, identity("", ""), identity("", "", "2"),
                                         identity("", "name: 'library'"),
                                         identity(Attribute("process.pid", "7"), "")};
  EXPECT_EQ(identities.size(), 5u);
  EXPECT_EQ(identity("", "", "0"), 0u);
}

TEST(OtlpReader, FirstTotalsOfAnOldStreamCountIfTheSenderSaysSo) {
  const CellPortion portion =
      ReadExport(Attribute("rasputin.count_first_totals", "true"),
                 "name: 'hits' sum { aggregation_temporality: 2 is_monotonic: true data_points { "
                 "start_time_unix_nano: 1 time_unix_nano: 9000000000000 as_int: 5 } }");
  storage::v1::RunningTotal total;
  ASSERT_TRUE(kv::DecodeTotal(portion.cells.at(0).total(), &total));
  EXPECT_TRUE(total.counts_first_total());
  EXPECT_FALSE(portion.cells.at(0).may_be_counted());
}

TEST(OtlpReader, AnUpDownCounterIsAShareIfItsLabelsDoNotNameItsProcess) {
  const auto process = [](const std::string& resource, int start = 1) {
    const std::string metric =
        absl::StrCat("name: 'open' sum { aggregation_temporality: 2 data_points { as_int: 5 ",
                     "time_unix_nano: 9000000000 start_time_unix_nano: ", start, " } }");
    return ReadExport(resource, metric).cells.at(0).stream();
  };
  const std::string sdk = Attribute("telemetry.sdk.name", "x");
  const std::string pid = Attribute("process.pid", "7");
  const std::set<uint64_t> processes = {0, process(sdk), process(sdk, 2), process(pid),
                                        process(Attribute("process.pid", "8"))};
  EXPECT_EQ(processes.size(), 5u);
  EXPECT_EQ(process(pid), process(pid + Attribute("os.type", "linux"), 2));
  EXPECT_EQ(process(""), 0u);
  EXPECT_EQ(process(sdk + Attribute("service.instance.id", "a")), 0u);
}

TEST(OtlpReader, APointWithoutAValueEndsItsSeries) {
  const std::string summary =
      "name: 'gc' summary { data_points { time_unix_nano: 9000000000 flags: 1 "
      "quantile_values { quantile: 0.9999999 } } }";
  const CellPortion portion = ReadExport("", summary);
  ASSERT_EQ(portion.cells.size(), 2u);
  for (const storage::v1::RecordedCell& cell : portion.cells)
    EXPECT_EQ(kv::EndInCell(cell.histogram()), 9000u);
  EXPECT_EQ(LabelsOfCell(portion.cells[1]), "gc.quantile quantile=0.9999999");
}

TEST(OtlpReader, TargetInfoHasTheAttributesThatFitIfTheSenderHasAName) {
  const std::string name = Attribute("service.namespace", "eu") + Attribute("service.name", "shop");
  const std::string others =
      Attribute("long", std::string(3000, 'x')) +
      "attributes { key: 'args' value { array_value { values { string_value: 'a\"b' } values { "
      "int_value: 1 } } } }";
  IngestTarget target;
  const CellPortion portion = ReadExport(name + others, CounterOf(), target);
  EXPECT_EQ(portion.implied, 1u);
  EXPECT_EQ(LabelsOfCell(portion.cells.at(1)), R"(target_info args=["a\"b",1] job=eu/shop)");
  EXPECT_EQ(ReadExport(name, CounterOf(), target).cells.size(), 1u);
  EXPECT_EQ(ReadExport(others, CounterOf(), target).cells.size(), 1u);
  target.options.add_resource_attributes("args");
  EXPECT_EQ(ReadExport(name + others, CounterOf(), target).cells.size(), 1u);
}

TEST(OtlpReader, ASummaryIsAHistogramAndGaugesOfItsQuantiles) {
  const CellPortion portion = ReadExport(
      "",
      "name: 'gc' summary { data_points { time_unix_nano: 9000000000 count: 4 sum: 10 "
      "quantile_values { quantile: 0.5 value: 2 } quantile_values { quantile: 1 value: nan } } }");
  ASSERT_EQ(portion.cells.size(), 2u);
  storage::v1::RunningTotal total;
  ASSERT_TRUE(kv::DecodeTotal(portion.cells[0].total(), &total));
  EXPECT_EQ(std::pair(total.count(), total.sum()), std::pair(uint64_t{4}, 10.0));
  EXPECT_EQ(LabelsOfCell(portion.cells[1]), "gc.quantile quantile=0.5");
  EXPECT_EQ(api::Histogram::Inspect(portion.cells[1].histogram())->last, 2);
}

TEST(OtlpReader, TakesTheOddHistogramsOfRealSenders) {
  for (const char* point : {"count: 0 min: inf max: -inf explicit_bounds: [1]", "count: 2 sum: 3",
                            "count: 2 explicit_bounds: [1, inf] bucket_counts: [1, 1, 0]",
                            "count: 2 explicit_bounds: [1, inf] bucket_counts: [1, 1]",
                            "count: 3 explicit_bounds: [1, 2] bucket_counts: [1, 1]"}) {
    const CellPortion portion = ReadExport(
        "", absl::StrCat("name: 'h' histogram { aggregation_temporality: 2 data_points { "
                         "time_unix_nano: 9000000000 ",
                         point, " } }"));
    EXPECT_EQ(portion.cells.size(), 1u) << point;
  }
}

TEST(RefusalTally, ListsAStreamThatKeepsBeginningAnewButNoFirstPoints) {
  EXPECT_TRUE(ReadExport("", CounterOf("start_time_unix_nano: 1")).startless.empty());
  const auto point_of = [](int host) {
    const std::string point = "start_time_unix_nano: 9000000007 ";
    return ReadExport("", CounterOf(point + Attribute("host", absl::StrCat(host)))).startless.at(0);
  };
  const auto takes_data = [](absl::string_view) { return true; };
  RefusalTally tally;
  const Instant now;
  for (int i = 0; i < 30; ++i) tally.AddStartless(now, "c", "", point_of(i % 10));
  StartlessPoint later = point_of(0);
  for (int i = 0; i < 2; ++i) {
    EXPECT_TRUE(tally.List(now, takes_data).empty());
    ++later.time_ms;
    tally.AddStartless(now, "c", "", later);
  }
  EXPECT_EQ(tally.List(now, takes_data).at(0).metrics(0), "hits");
}

TEST(RefusalTally, StaysSmallKeepsTextValidAndForgets) {
  RefusalTally tally;
  Instant now;
  for (int i = 0; i < 1000; ++i) {
    now = now + std::chrono::milliseconds(1);
    tally.Add(now, "c", "", {absl::StrCat("flood ", i), "m", "why"});
    tally.Add(now, "c", "", {"a\xff", absl::StrCat("m", i), absl::StrCat("it has ", i, " bytes")});
  }
  const auto takes_data = [](absl::string_view) { return true; };
  const std::vector<inspection::v1::RefusedMetrics> list = tally.List(now, takes_data);
  ASSERT_EQ(list.size(), RefusalTally::kEntriesMax);
  EXPECT_EQ(list[0].sender(), "a?");
  EXPECT_EQ(list[0].points(), 1000u);
  EXPECT_EQ(list[0].metrics_size(), RefusalTally::kMetricsMax);
  EXPECT_TRUE(list[0].has_more_metrics());
  EXPECT_TRUE(tally.List(now + RefusalTally::kShownFor, takes_data).empty());
}

}  // namespace
}  // namespace rasputin::server
