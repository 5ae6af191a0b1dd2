// Counts the live series of a range's metrics and the values of their labels, from a pass's pages.
//
// Its memory is bounded: it keeps the largest metrics, and the two that go on in other ranges.
// Names are escaped. The class is deterministic, and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_METRIC_CENSUS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_METRIC_CENSUS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/string_view.h"
#include "kv/timeseries/series_counts.h"
#include "rasputin/storage/v1/timeseries.pb.h"
#include "server/front/ports/value_sketch.h"

namespace rasputin::server {

using MetricNames = std::set<std::string, std::less<>>;

// Returns the metrics that may have series both within the keys [start, end) and outside of them.
MetricNames SharedMetrics(absl::string_view start, absl::string_view end);

class MetricCensus {
 public:
  struct Metric {
    uint64_t series = 0;
    std::map<std::string, ValueSketch, std::less<>> labels;  // At the end, those with most values.
  };
  using Metrics = std::map<std::string, Metric, std::less<>>;

  explicit MetricCensus(MetricNames shared) : shared_(std::move(shared)) {}

  // Takes the pages of KIND_DUE_SERIES in their order.
  void Take(const storage::v1::TimeseriesPage& page);
  // Ends the census, and gives the result.
  Metrics Finish();
  // Returns what the range had counted for each metric when the pass saw the last of its series.
  const kv::MetricTable& seen() const { return *seen_; }

 private:
  void Count(absl::string_view series);
  void EndMetric();

  const MetricNames shared_;
  std::optional<kv::MetricTable> seen_;
  Metrics metrics_;
  std::string name_;  // The metric of the last series, which is not yet in `metrics_`.
  Metric metric_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_METRIC_CENSUS_H_
