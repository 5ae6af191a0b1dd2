// What this node's front end does for streams of records, as metrics.
//
// The class is thread-safe, and must live for as long as the registry is rendered.

#ifndef RASPUTIN_SERVER_TELEMETRY_METRICS_RECORD_LOG_METRICS_H_
#define RASPUTIN_SERVER_TELEMETRY_METRICS_RECORD_LOG_METRICS_H_

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <iterator>

#include "server/front/front_end.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {

class RecordLogMetrics {
 public:
  void AddTo(MetricsRegistry* registry) {
    for (size_t i = 0; i < totals_.size(); ++i) {
      registry->AddCounterSource(kTotals[i].name, kTotals[i].help,
                                 [this, i] { return static_cast<double>(totals_[i].load()); });
    }
    registry->AddGauge("rasputin_records_readers", "Reads of streams that this node serves.",
                       [this] { return static_cast<double>(reads_open_.load()); });
  }

  void Update(const FrontCounters& counters) {
    for (size_t i = 0; i < totals_.size(); ++i) totals_[i] = counters.logs.*kTotals[i].count;
    reads_open_ = counters.logs.reads_open;
  }

 private:
  struct Total {
    const char* name;
    const char* help;
    uint64_t RecordLogCounters::*count;
  };
  static constexpr Total kTotals[] = {
      {"rasputin_records_appended_total", "Records whose append this node has answered.",
       &RecordLogCounters::records_appended},
      {"rasputin_records_appended_bytes_total", "Bytes of appended records.",
       &RecordLogCounters::bytes_appended},
      {"rasputin_records_combined_appends_total",
       "Appends that shared their log entry with others.", &RecordLogCounters::appends_combined},
      {"rasputin_records_read_total", "Records that this node has sent to readers.",
       &RecordLogCounters::records_read},
      {"rasputin_records_read_bytes_total", "Bytes sent to readers.",
       &RecordLogCounters::bytes_read},
      {"rasputin_records_retention_trims_total", "Trims that this node has begun for age or size.",
       &RecordLogCounters::retention_trims},
  };

  std::array<std::atomic<uint64_t>, std::size(kTotals)> totals_{};
  std::atomic<uint64_t> reads_open_{0};
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_TELEMETRY_METRICS_RECORD_LOG_METRICS_H_
