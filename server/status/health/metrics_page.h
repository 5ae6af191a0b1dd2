// Serves /metrics, and adds the metrics of an open store to the registry.
//
// Some figures can be read only inside the event loop. If the event loop is busy, the page shows
// their previous values instead of waiting. The class is thread-safe.

#ifndef RASPUTIN_SERVER_STATUS_HEALTH_METRICS_PAGE_H_
#define RASPUTIN_SERVER_STATUS_HEALTH_METRICS_PAGE_H_

#include <atomic>
#include <cstdint>
#include <mutex>
#include <string>

#include "api/console/http/http_server.h"
#include "server/loop/runtime/store_runtime.h"
#include "server/telemetry/metrics/async_metrics.h"
#include "server/telemetry/metrics/change_metrics.h"
#include "server/telemetry/metrics/client_lease_metrics.h"
#include "server/telemetry/metrics/metrics.h"
#include "server/telemetry/metrics/record_log_metrics.h"
#include "server/telemetry/metrics/timeseries_metrics.h"
#include "server/telemetry/metrics/used_series.h"

namespace rasputin::server {

class MetricsPage {
 public:
  // The registry and the runtime must outlive this object. `shows_names` lets labels name groups of
  // readers, and backups.
  MetricsPage(MetricsRegistry* registry, StoreRuntime* runtime, bool shows_names = false)
      : registry_(registry), runtime_(runtime), shows_names_(shows_names) {}

  // Call it once, when the store is attached. The metrics refer to the store's log and engine, so
  // the registry must not be rendered after the runtime has stopped.
  void AddStoreMetrics();
  // Leaves out the methods and features that nobody has used; see UsedSeries.
  api::HttpResponse Render();
  // Shows those too, at 0.
  api::HttpResponse RenderAll();

 private:
  void AddDiskSpace();
  void AddSicknessAndDebt();
  void AddReplicaCounters();
  // Updates the fields below. It runs inside the event loop.
  void Sample();

  MetricsRegistry* const registry_;
  StoreRuntime* const runtime_;
  const bool shows_names_;
  std::atomic<uint64_t> replicas_{0};
  std::atomic<uint64_t> ranges_led_{0};
  std::atomic<uint64_t> lock_waits_{0};
  std::atomic<uint64_t> closes_on_demand_{0};
  std::atomic<uint64_t> follower_reads_{0};
  std::atomic<uint64_t> read_jobs_{0};
  std::atomic<uint64_t> load_jobs_{0};
  std::atomic<bool> is_sick_{false};
  std::atomic<uint64_t> sick_handovers_{0};
  std::atomic<double> paced_seconds_{0};
  std::atomic<double> copy_paced_seconds_{0};
  std::atomic<uint64_t> unapplied_entries_{0};
  std::atomic<uint64_t> directory_reads_{0};
  std::mutex activity_mutex_;
  std::string activity_text_;  // It shows the store's load, busiest ranges, keyspaces and lags.
  std::atomic<bool> sampled_{false};
  std::once_flag async_added_;
  AsyncMetrics async_;
  ChangeMetrics changes_;
  ClientLeaseMetrics client_leases_;
  RecordLogMetrics logs_;
  TimeseriesMetrics timeseries_;
  UsedSeries used_series_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_HEALTH_METRICS_PAGE_H_
