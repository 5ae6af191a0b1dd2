// Tables of the names that Prometheus sees.

#include "server/front/services/prometheus/metric_names.h"

#include <gtest/gtest.h>

#include <limits>
#include <string>
#include <vector>

#include "absl/strings/match.h"

namespace rasputin::server {
namespace {

TEST(PrometheusNames, AMetricGetsTheNameOfPrometheussReceiverAndIsFoundByIt) {
  using Kind = api::MetricKind;
  const struct {
    const char* metric;
    Kind kind;
    const char* unit;
    std::string name;
  } cases[] = {
      {"http.server.duration", Kind::kHistogram, "s", "http_server_duration_seconds"},
      {"system.network.io", Kind::kCounter, "By", "system_network_io_bytes_total"},
      {"requests", Kind::kCounter, "{request}", "requests_total"},
      {"requests_total", Kind::kCounter, "1", "requests_total"},
      {"total.requests", Kind::kCounter, "", "requests_total"},
      {"total.t", Kind::kCounter, "", "t_total"},
      {"total.totally", Kind::kCounter, "", "totally_total"},
      {"cpu.seconds.total", Kind::kCounter, "s", "cpu_seconds_total"},
      {"cpu.utilization", Kind::kGauge, "1", "cpu_utilization_ratio"},
      {"ratio.hits", Kind::kGauge, "1", "hits_ratio"},
      {"speed", Kind::kGauge, "m/s", "speed_meters_per_second"},
      {"flow", Kind::kGauge, "{packet}/m", "flow_per_minute"},
      {"a--b__c", Kind::kGauge, "fur longs", "a_b_c_fur_longs"},
      {"job:rate", Kind::kUnknown, "", "job:rate"},
      {"9 lives", Kind::kUnknown, "", "_9_lives"},
      {".hidden", Kind::kUnknown, "", "_hidden"},
      {"ü", Kind::kUnknown, "", "_"},
  };
  for (const auto& one : cases) {
    EXPECT_EQ(PrometheusMetricName(one.metric, one.kind, one.unit), one.name);
    for (size_t size = 0; size <= one.name.size(); ++size) {
      int found = 0;
      for (const auto& prefix : MetricPrefixes(one.name.substr(0, size), size == one.name.size()))
        found += absl::StartsWith(one.metric, prefix) ? 1 : 0;
      EXPECT_EQ(found, 1) << one.name << " cut to " << size;
    }
  }
  EXPECT_EQ(MetricPrefixes("node_load1", true), std::vector<std::string>{"node"});
}

TEST(PrometheusNames, LabelsStayDistinctAndTheServiceBecomesJobAndInstance) {
  const LabelSet wanted = {{"a_b", "1;2"},
                           {"instance", "own"},
                           {"job", "eu/shop"},
                           {"key_0", "3"},
                           {"service_instance_id", "7"},
                           {"service_name", "shop"},
                           {"service_namespace", "eu"}};
  EXPECT_EQ(SpellLabels({{"a-b", "1"},
                         {"a.b", "2"},
                         {"0", "3"},
                         {"instance", "own"},
                         {"service.instance.id", "7"},
                         {"service.name", "shop"},
                         {"service.namespace", "eu"}}),
            wanted);
  EXPECT_EQ(StoredLabels(LabelSetKey(wanted)), wanted);
}

TEST(PrometheusNames, ABoundIsTheShortestDecimalWithoutAnExponent) {
  EXPECT_EQ(BoundText(0.005), "0.005");
  EXPECT_EQ(BoundText(10000), "10000");
  EXPECT_EQ(BoundText(1e-7), "0.0000001");
  EXPECT_EQ(BoundText(std::numeric_limits<double>::infinity()), "+Inf");
  EXPECT_EQ(BoundText(-std::numeric_limits<double>::denorm_min()).size(), 327u);
}

}  // namespace
}  // namespace rasputin::server
