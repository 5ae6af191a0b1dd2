// Counts the reads that executors answer directly, in the same metrics as all other requests.
//
// The requests of a round are recorded with their average time.

#ifndef RASPUTIN_SERVER_LOOP_DIRECT_DIRECT_METRICS_H_
#define RASPUTIN_SERVER_LOOP_DIRECT_DIRECT_METRICS_H_

#include "server/loop/direct/direct_reader.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {

// The registry must outlive the result, which any thread may call.
DirectReader::Report ReportToMetrics(MetricsRegistry* registry);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_LOOP_DIRECT_DIRECT_METRICS_H_
