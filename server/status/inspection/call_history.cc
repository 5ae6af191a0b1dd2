// See call_history.h.

#include "server/status/inspection/call_history.h"

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/strip.h"
#include "server/telemetry/metrics/request_metrics.h"

namespace rasputin::server {
namespace {

absl::string_view MethodOfLabels(absl::string_view labels) {
  labels = absl::StripPrefix(labels, "method=\"");
  return labels.substr(0, labels.find('"'));
}

}  // namespace

void CallHistory::Step::Add(const Step& other) {
  for (size_t i = 0; i < buckets.size(); ++i) buckets[i] += other.buckets[i];
  errors += other.errors;
}

CallHistory::Step CallHistory::ReadMetrics() const {
  Step read;
  for (const auto& [labels, counter] : registry_->ListCounters(kRequestCounterName)) {
    if (IsCallForData(MethodOfLabels(labels)) && !absl::EndsWith(labels, "code=\"0\"")) {
      read.errors += counter->value();
    }
  }
  for (const auto& [labels, histogram] : registry_->ListHistograms(kRequestHistogramName)) {
    if (!IsCallForData(MethodOfLabels(labels))) continue;
    for (int i = 0; i <= Histogram::kBuckets; ++i) read.buckets[i] += histogram->Count(i);
  }
  return read;
}

void CallHistory::Sample(int64_t now_ms) {
  Step added = ReadMetrics();
  const std::lock_guard<std::mutex> lock(mutex_);
  for (size_t i = 0; i < added.buckets.size(); ++i) added.buckets[i] -= totals_.buckets[i];
  added.errors -= totals_.errors;
  totals_.Add(added);
  const int64_t at_ms = std::exchange(sampled_ms_, now_ms);
  since_ms_ = std::min(since_ms_, now_ms);
  const bool idle = added.buckets == Step().buckets && added.errors == 0;
  for (size_t i = 0; i < steps_.size(); ++i) {
    const heat_map::Resolution& resolution = heat_map::kResolutions[i];
    std::map<int64_t, Step>& steps = steps_[i];
    if (!idle) steps[heat_map::RoundDown(at_ms, resolution.step_ms)].Add(added);
    steps.erase(steps.begin(),
                steps.lower_bound(now_ms - resolution.span_ms() - resolution.step_ms));
    // A clock that was set back has left steps in the future.
    steps.erase(steps.upper_bound(now_ms + resolution.step_ms), steps.end());
  }
}

inspection::v1::CallReport CallHistory::Report(const admin::v1::GetHeatMapRequest& request,
                                               uint64_t asker_now_ms, int64_t now_ms) const {
  inspection::v1::CallReport report;
  if (asker_now_ms > uint64_t{1} << 60) return report;
  const heat_map::Window window = heat_map::WindowOf(request, asker_now_ms);
  // A wrong clock is corrected by whole steps, so that no step is divided.
  const int64_t step_ms = heat_map::kResolutions[window.resolution].step_ms;
  const int64_t offset_ms =
      heat_map::RoundDown(static_cast<int64_t>(asker_now_ms) - now_ms + step_ms / 2, step_ms);
  const std::lock_guard<std::mutex> lock(mutex_);
  report.set_since_ms(std::max<int64_t>(0, since_ms_ + offset_ms));
  report.set_until_ms(std::max<int64_t>(0, sampled_ms_ + offset_ms));
  std::map<int64_t, Step> columns;
  for (const auto& [own_start_ms, step] : steps_[window.resolution]) {
    const int64_t start_ms = own_start_ms + offset_ms;
    if (start_ms < window.start_ms || start_ms >= window.end_ms()) continue;
    columns[window.StartOf((start_ms - window.start_ms) / window.column_ms)].Add(step);
  }
  for (const auto& [start_ms, sum] : columns) {
    inspection::v1::CallCounts* counts = report.add_columns();
    counts->set_start_ms(start_ms);
    counts->mutable_buckets()->Add(sum.buckets.begin(), sum.buckets.end());
    counts->set_errors(sum.errors);
  }
  return report;
}

}  // namespace rasputin::server
