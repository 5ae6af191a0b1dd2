// The leader-only writes of this store, and those that it has lost, as metrics.
//
// The class is thread-safe, and must live for as long as the registry is rendered.

#ifndef RASPUTIN_SERVER_TELEMETRY_METRICS_ASYNC_METRICS_H_
#define RASPUTIN_SERVER_TELEMETRY_METRICS_ASYNC_METRICS_H_

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>

#include "consensus/core/types.h"
#include "range/types/store_summary.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {

class AsyncMetrics {
 public:
  void AddTo(MetricsRegistry* registry) {
    const auto read = [](const auto* value) {
      return [value] { return static_cast<double>(value->load()); };
    };
    registry->AddCounterSource("rasputin_async_answered_total",
                               "Writes with a leader-only acknowledgement from this store.",
                               read(&answered_));
    registry->AddCounterSource(
        "rasputin_async_waited_total",
        "Commands that allowed a leader-only acknowledgement but awaited the quorum.",
        read(&waited_));
    registry->AddGauge("rasputin_async_window_seconds",
                       "Age of the oldest leader-only write that is not applied yet.",
                       read(&seconds_));
    registry->AddGauge("rasputin_async_window_bytes",
                       "Size of the leader-only writes that are not applied yet.", read(&bytes_));
    registry->AddGauge("rasputin_async_in_doubt",
                       "Leader-only writes that may or may not have survived a change of leader.",
                       read(&in_doubt_));
    registry->AddCounterSource(
        "rasputin_async_lost_total",
        "Leader-only writes that were lost, over the whole life of this store.", read(&lost_));
    registry->AddCounterSource(
        "rasputin_async_unknown_total",
        "Leader-only writes that were in doubt when this store lost its replica of their range.",
        read(&unknown_));
  }

  void Update(consensus::Instant now, const range::LeaderOnlyCounters& counters) {
    answered_ = counters.answered;
    waited_ = counters.waited;
    seconds_ = std::chrono::duration<double>(now - std::min(now, counters.window_since)).count();
    bytes_ = counters.window_bytes;
    in_doubt_ = counters.in_doubt;
    lost_ = counters.lost;
    unknown_ = counters.unknown;
  }

 private:
  std::atomic<uint64_t> answered_{0};
  std::atomic<uint64_t> waited_{0};
  std::atomic<double> seconds_{0};
  std::atomic<uint64_t> bytes_{0};
  std::atomic<uint64_t> in_doubt_{0};
  std::atomic<uint64_t> lost_{0};
  std::atomic<uint64_t> unknown_{0};
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_TELEMETRY_METRICS_ASYNC_METRICS_H_
