// Remembers how many calls for data this node has answered, how fast, and how many have failed.
//
// It samples the metrics of requests, so a call does no work for it. It keeps the resolutions of
// the heat map, and only the steps that had calls. The class is thread-safe.

#ifndef RASPUTIN_SERVER_STATUS_INSPECTION_CALL_HISTORY_H_
#define RASPUTIN_SERVER_STATUS_INSPECTION_CALL_HISTORY_H_

#include <array>
#include <cstdint>
#include <map>
#include <mutex>

#include "rasputin/admin/v1/inspection.pb.h"
#include "rasputin/inspection/v1/inspection.pb.h"
#include "server/front/heat/window.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {

class CallHistory {
 public:
  // The registry must outlive this object. All times are of the wall clock.
  CallHistory(const MetricsRegistry* registry, int64_t now_ms)
      : registry_(registry), since_ms_(now_ms), sampled_ms_(now_ms) {}

  // Books the calls since the last sample at the time of that sample. Call it at the beginning of
  // each second, from one thread at a time.
  void Sample(int64_t now_ms);
  // Reports in the columns that the asking node computes from the request and its own clock.
  inspection::v1::CallReport Report(const admin::v1::GetHeatMapRequest& request,
                                    uint64_t asker_now_ms, int64_t now_ms) const;

 private:
  struct Step {
    void Add(const Step& other);

    std::array<uint64_t, Histogram::kBuckets + 1> buckets{};
    uint64_t errors = 0;
  };

  // Returns the counts since the node's start.
  Step ReadMetrics() const;

  const MetricsRegistry* const registry_;
  mutable std::mutex mutex_;  // Guards the rest.
  int64_t since_ms_;
  int64_t sampled_ms_;
  Step totals_;  // These are the counts at the last sample.
  std::array<std::map<int64_t, Step>, heat_map::kResolutions.size()> steps_;  // By their start.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_INSPECTION_CALL_HISTORY_H_
