// Turns the events of the protocol into metrics and log lines.
//
// event_text.h has the wording, and range_digest.h the sums. The class is thread-safe.

#ifndef RASPUTIN_SERVER_TELEMETRY_LOGGING_EVENT_RECORDER_H_
#define RASPUTIN_SERVER_TELEMETRY_LOGGING_EVENT_RECORDER_H_

#include <array>
#include <atomic>

#include "consensus/core/event.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {

class EventRecorder {
 public:
  // The registry outlives it.
  explicit EventRecorder(MetricsRegistry* registry);

  void Record(const consensus::Event& event);

 private:
  static constexpr int kTypes = 64;

  std::array<Counter*, kTypes> counters_{};
  Counter* other_;
  std::atomic<bool> disk_stalled_{false};  // The disk has stalled at least once.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_TELEMETRY_LOGGING_EVENT_RECORDER_H_
