// What this node does with the cells of time series, as metrics.
//
// The class is thread-safe, and must live for as long as the registry is rendered.

#ifndef RASPUTIN_SERVER_TELEMETRY_METRICS_TIMESERIES_METRICS_H_
#define RASPUTIN_SERVER_TELEMETRY_METRICS_TIMESERIES_METRICS_H_

#include <atomic>
#include <cstdint>

#include "server/front/front_end.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {

class TimeseriesMetrics {
 public:
  void AddTo(MetricsRegistry* registry) {
    const auto add = [registry](const char* name, const char* help,
                                const std::atomic<uint64_t>* value) {
      registry->AddCounterSource(name, help,
                                 [value] { return static_cast<double>(value->load()); });
    };
    add("rasputin_timeseries_cells_recorded_total", "Cells that this node has acknowledged.",
        &recorded_);
    add("rasputin_timeseries_cells_refused_total",
        "Cells and OTLP points that this node has left out of a request.", &refused_);
    add("rasputin_timeseries_cells_queried_total",
        "Cells that were added up for this node's queries.", &queried_);
    add("rasputin_timeseries_cells_rolled_up_total",
        "Cells that were merged into a coarser level in the ranges that this store leads.",
        &rolled_up_);
    add("rasputin_timeseries_cells_expired_total",
        "Cells that expired and were removed in the ranges that this store leads.", &expired_);
    add("rasputin_timeseries_series_deleted_total", "Series that calls to this node have deleted.",
        &deleted_);
    add("rasputin_timeseries_records_divided_again_total",
        "Parts of Record requests that were routed again, because a range had split or was "
        "unknown.",
        &divided_);
  }

  void Update(const FrontCounters& counters) {
    recorded_ = counters.timeseries.cells_recorded;
    refused_ = counters.timeseries.cells_refused;
    queried_ = counters.timeseries.cells_queried;
    rolled_up_ = counters.timeseries.cells_rolled_up;
    expired_ = counters.timeseries.cells_expired;
    deleted_ = counters.timeseries.series_deleted;
    divided_ = counters.timeseries.records_divided_again;
  }

 private:
  std::atomic<uint64_t> recorded_{0};
  std::atomic<uint64_t> refused_{0};
  std::atomic<uint64_t> queried_{0};
  std::atomic<uint64_t> rolled_up_{0};
  std::atomic<uint64_t> expired_{0};
  std::atomic<uint64_t> deleted_{0};
  std::atomic<uint64_t> divided_{0};
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_TELEMETRY_METRICS_TIMESERIES_METRICS_H_
