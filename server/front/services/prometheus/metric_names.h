// Spells the metrics of OTLP and Record as Prometheus's own receiver of OTLP would.
//
// The samples that Prometheus has written keep their names, and need none of this. The functions
// are pure.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_METRIC_NAMES_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_METRIC_NAMES_H_

#include <map>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "api/timeseries/cell_parts.h"

namespace rasputin::server {

inline constexpr char kNameLabel[] = "__name__";
inline constexpr char kBoundLabel[] = "le";
// It numbers the tracks of a series from the second on (stream_tracks.h).
inline constexpr char kStreamLabel[] = "rasputin_stream";

using LabelSet = std::map<std::string, std::string>;

// Joins the words of the metric and of its unit by `_`, and adds `_total` or `_ratio`. A metric
// that begins with no letter, which OpenTelemetry forbids, gets a name that begins with none.
std::string PrometheusMetricName(absl::string_view metric, api::MetricKind kind,
                                 absl::string_view unit);
// Returns the name of a sample's metric as Prometheus 2 takes it, with `_` for forbidden
// characters.
std::string OldMetricName(absl::string_view metric);
// Returns prefixes, of which one begins each metric that can get a name with this beginning. None
// is the prefix of another. `is_whole` says that the name has no more than that.
std::vector<std::string> MetricPrefixes(absl::string_view beginning, bool is_whole);

// Returns the labels in the key of a series.
LabelSet StoredLabels(absl::string_view series);
// Replaces forbidden signs in the names, and adds `job` and `instance`.
LabelSet SpellLabels(const LabelSet& stored);
// Does only the first, as for the samples that Prometheus 2 reads.
LabelSet SpellLabelNames(const LabelSet& stored);
// Sets a label. Another value that it had goes to the label `exported_` + `name`.
void ImposeLabel(const std::string& name, std::string value, LabelSet* labels);
// Returns the key of a series with these labels. Such keys sort as Prometheus sorts series.
std::string LabelSetKey(const LabelSet& labels);

// Returns the value of `le` for a bound: the shortest exact decimal, without an exponent.
std::string BoundText(double bound);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_METRIC_NAMES_H_
