// See metric_census.h.

#include "server/front/services/timeseries/metric_census.h"

#include <algorithm>
#include <cstddef>
#include <string>
#include <utility>

#include "absl/strings/string_view.h"
#include "api/timeseries/series.h"

namespace rasputin::server {
namespace {

// If a metric has more names of labels, the later ones are not looked at.
constexpr size_t kSketchedLabelsMax = 256;
constexpr size_t kKeptLabelsMax = 3;

}  // namespace

MetricNames SharedMetrics(absl::string_view start, absl::string_view end) {
  MetricNames shared;
  for (const absl::string_view bound : {start, end}) {
    const absl::string_view metric = kv::MetricOf(bound);
    if (!metric.empty() && metric.size() < bound.size()) shared.emplace(metric);
  }
  return shared;
}

void MetricCensus::Take(const storage::v1::TimeseriesPage& page) {
  const kv::MetricTable stored(page.metric_counts());
  if (!seen_.has_value()) seen_ = stored;
  bool is_first = true;
  for (const std::string& series : page.live_series()) {
    const absl::string_view metric = kv::MetricOf(series);
    if (std::exchange(is_first, false) || metric != name_) seen_->Set(metric, stored.Of(metric));
    if (metric != name_) {
      EndMetric();
      name_ = std::string(metric);
    }
    Count(series);
  }
}

void MetricCensus::Count(absl::string_view series) {
  ++metric_.series;
  auto& labels = metric_.labels;
  api::ForEachLabel(series.substr(name_.size()),
                    [&labels](absl::string_view name, absl::string_view value) {
                      auto label = labels.find(name);
                      if (label == labels.end() && labels.size() < kSketchedLabelsMax)
                        label = labels.emplace(name, ValueSketch()).first;
                      if (label != labels.end()) label->second.Add(value);
                    });
}

void MetricCensus::EndMetric() {
  if (metric_.series == 0) return;
  auto& labels = metric_.labels;
  while (labels.size() > kKeptLabelsMax) {
    labels.erase(std::min_element(labels.begin(), labels.end(), [](auto& one, auto& other) {
      return one.second.Estimate() < other.second.Estimate();
    }));
  }
  metrics_[name_] = std::exchange(metric_, {});
  if (metrics_.size() <= kv::kCountedMetricsMax) return;
  const auto weight = [this](const Metrics::value_type& entry) {
    return std::pair(shared_.count(entry.first), entry.second.series);
  };
  metrics_.erase(std::min_element(metrics_.begin(), metrics_.end(), [&](auto& one, auto& other) {
    return weight(one) < weight(other);
  }));
}

MetricCensus::Metrics MetricCensus::Finish() {
  EndMetric();
  return std::move(metrics_);
}

}  // namespace rasputin::server
