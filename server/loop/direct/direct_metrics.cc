// See direct_metrics.h.

#include "server/loop/direct/direct_metrics.h"

#include <cstdint>
#include <string>

#include "server/telemetry/metrics/request_metrics.h"

namespace rasputin::server {
namespace {

struct MethodMetrics {
  MethodMetrics(MetricsRegistry* registry, const std::string& method)
      : succeeded(AddRequestCounter(registry, method, 0)),
        seconds(AddRequestHistogram(registry, method)) {}

  void Record(const DirectReader::Answered& answered) const {
    if (answered.count == 0) return;
    succeeded->Add(answered.count);
    seconds->Record(answered.waited / static_cast<int64_t>(answered.count), answered.count);
  }

  Counter* succeeded;
  Histogram* seconds;
};

}  // namespace

DirectReader::Report ReportToMetrics(MetricsRegistry* registry) {
  const MethodMetrics gets(registry, "KvService/Get");
  const MethodMetrics messages(registry, "KvService/Pipeline");
  const MethodMetrics ranges(registry, "KV/Range");
  const MethodMetrics scans(registry, "KvService/Scan");
  Counter* const direct = registry->AddCounter(
      "rasputin_direct_gets_total",
      "Gets that a connection's thread answered without entering the event loop.");
  Counter* const direct_scans = registry->AddCounter(
      "rasputin_direct_scans_total",
      "Scans that a connection's thread answered without entering the event loop.");
  return [gets, messages, ranges, scans, direct, direct_scans](const DirectReader::Round& round) {
    gets.Record(round.gets);
    messages.Record(round.messages);
    ranges.Record(round.ranges);
    direct->Add(round.gets.count + round.ranges.count);
    scans.Record(round.scans);
    direct_scans->Add(round.scans.count);
  };
}

}  // namespace rasputin::server
