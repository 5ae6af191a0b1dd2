// Turns the cells of one track of a series of OTLP or Record into those that Prometheus expects.
//
// A gauge and a counter give one series. A histogram gives `_count`, `_sum`, and `_bucket` for each
// bound. Cells of no kind give those and a gauge. Cells hold what happened in their interval, so
// the class adds them up to running totals, in which restarts cause no resets. It is not
// thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_SERIES_FAMILY_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_SERIES_FAMILY_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "api/timeseries/cell_parts.h"
#include "api/timeseries/histogram.h"
#include "server/front/services/prometheus/metric_names.h"
#include "server/front/services/prometheus/sample_times.h"
#include "server/front/services/prometheus/selector.h"

namespace rasputin::server {

// The finite upper bounds of buckets. All families of one name share them, for `sum by (le)`.
using BucketBounds = std::set<double>;

class SeriesFamily {
 public:
  // Takes the key of a selected series (LabelSetKey) and its samples.
  // Returns false if no further one is wanted.
  using Sink = std::function<bool(std::string key, std::vector<api::Sample> samples)>;

  // `name` is a result of PrometheusMetricName. Both pointers must outlive the object. Without
  // `adds_bounds`, it makes do with the bounds that there are.
  SeriesFamily(std::string name, api::MetricKind kind, LabelSet labels, Selector* selector,
               BucketBounds* bounds, bool adds_bounds);

  // Takes the cells in the order of their beginnings. Returns by how many bytes memory has grown.
  // It finds `newest_ms` by itself, and leaves out the cell's points.
  size_t Add(const CellTimes& times, const api::Histogram& cell);
  // Call this once, when all families have their cells. A series with more than `samples_max`
  // samples is incomplete.
  void Render(uint64_t now_ms, size_t samples_max, const Sink& sink);

 private:
  struct Values {
    CellTimes times;
    double count = 0;
    double sum = 0;
    double level = 0;  // The value of a gauge.
    // The upper bounds in ascending order, each with the number of values that do not exceed it.
    std::vector<std::pair<double, double>> buckets;
  };
  using Measure = std::function<double(const Values&)>;

  void TakeOrigin(const api::Histogram& cell);
  Values ValuesOf(const api::Histogram& cell);
  void CountBuckets(const api::Histogram& cell, Values* values);
  // Gives each end to the cell before it. The cells must be sorted.
  void PlaceEnds();
  // These return the value before the first cell, and that after each.
  std::vector<double> Levels() const;
  std::vector<double> Totals(const std::vector<CellTimes>& times, const Measure& measure) const;
  // Returns no key if the series is not selected.
  std::string SelectedKey(const std::string& suffix, const std::string& bound) const;

  const std::string name_;
  const api::MetricKind kind_;
  const LabelSet labels_;
  Selector* const selector_;
  BucketBounds* const bounds_;  // It is null if no bucket is wanted.
  const bool is_wanted_;        // The name of one of its series is selected.
  const bool adds_bounds_;
  bool has_checkpoints_ = false;
  bool is_summary_ = false;
  Values origin_;  // What the senders of the first cell have counted since their start.
  std::vector<Values> cells_;
  std::vector<uint64_t> ends_ms_;  // The sender has ended the series at these times.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_SERIES_FAMILY_H_
