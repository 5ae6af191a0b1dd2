// Holds one query of a remote read, and says which metrics and series it selects.
//
// Ranges get those matchers that they can judge, as conditions. They only save work: each series is
// judged again under the labels that Prometheus will see. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_SELECTOR_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_SELECTOR_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "api/timeseries/cell_parts.h"
#include "kv/timeseries/series_filter.h"
#include "prometheus/remote.pb.h"
#include "server/front/services/prometheus/metric_names.h"

namespace rasputin::server {

// The times of a query, and what its hints say about the use of its samples.
struct SampleWindow {
  bool Contains(uint64_t time_ms) const { return time_ms >= first_ms && time_ms <= last_ms; }
  bool WantsOnlyLabels() const { return function == "series"; }

  uint64_t first_ms = 0;
  uint64_t last_ms = 0;
  uint64_t range_ms = 0;  // It is 5 minutes in rate(x[5m]), and 0 without brackets.
  std::string function{};
};

class Selector {
 public:
  // `has_old_names` says that the reader is Prometheus 2, which rejects a whole result for one name
  // with a dot. The error is INVALID_ARGUMENT.
  static absl::StatusOr<Selector> Make(const prometheus::Query& query, bool has_old_names = false);

  const SampleWindow& window() const { return window_; }
  // Each metric that can have a selected series begins with exactly one of these.
  const std::vector<std::string>& prefixes() const { return prefixes_; }
  // Says whether a stored metric is worth reading. Kind and unit are those of one of its cells.
  bool MayHave(const std::string& metric, api::MetricKind kind, absl::string_view unit);
  // Returns the conditions for its series, whose labels are named as Prometheus spells them.
  kv::SeriesFilter::Conditions ConditionsFor(const std::string& metric) const;

  // Returns the name for the cells of OTLP or Record in a series with these labels. A released name
  // that is not that of Prometheus is used if the query selects only it.
  std::string NameOf(absl::string_view metric, api::MetricKind kind, absl::string_view unit,
                     const LabelSet& stored);
  // Returns the LabelSetKey for the samples of a stored series, or none if they are not selected.
  std::string SampleKey(const std::string& series);

  bool AdmitsName(const std::string& name);
  // Takes a result of LabelSetKey.
  bool Admits(absl::string_view key);

 private:
  SampleWindow window_;
  bool has_old_names_ = false;
  std::vector<std::string> prefixes_ = {""};
  std::optional<std::string> name_;  // A matcher demands just this name.
  kv::SeriesFilter::Conditions conditions_;
  kv::SeriesFilter all_;
  kv::SeriesFilter names_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_SELECTOR_H_
