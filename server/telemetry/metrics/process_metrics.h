// Adds the metrics that describe the program and its process.
//
// The series `process_*` have the names and meanings that Prometheus' client libraries give them.
// They are read from the kernel's memory, so nothing here blocks. The function is thread-safe.

#ifndef RASPUTIN_SERVER_TELEMETRY_METRICS_PROCESS_METRICS_H_
#define RASPUTIN_SERVER_TELEMETRY_METRICS_PROCESS_METRICS_H_

#include "absl/strings/string_view.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {

// Call it when the process starts, because that moment counts as its start time. `version` and
// `commit` become labels, and must contain no quotes and no backslashes.
void AddProcessMetrics(absl::string_view version, absl::string_view commit,
                       MetricsRegistry* registry);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_TELEMETRY_METRICS_PROCESS_METRICS_H_
