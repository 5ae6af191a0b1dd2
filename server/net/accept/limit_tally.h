// Counts the connections of one port that have met a limit, for the metrics and for the log.
//
// The threads that serve connections only count. The accept loop writes the log, so a flood can
// neither fill it nor make those threads wait for it. The class is thread-safe.

#ifndef RASPUTIN_SERVER_NET_ACCEPT_LIMIT_TALLY_H_
#define RASPUTIN_SERVER_NET_ACCEPT_LIMIT_TALLY_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <string>
#include <vector>

#include "consensus/core/types.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {

class LimitTally {
 public:
  // `label` names the port in the metrics. The registry must not be rendered after the tally's end.
  LimitTally(MetricsRegistry* registry, std::string label);

  // Limits are numbered from 0 in the order of these calls. `text` continues "3 connections". If it
  // is empty, the limit is not logged.
  void AddLimit(const std::string& name, std::string text);
  void Count(size_t limit, const std::string& address);
  // The memory of a connection without an admitted call has changed.
  void OnUnauthenticatedBytes(size_t before, size_t now) { unauthenticated_bytes_ += now - before; }

  // Returns what was counted since the last report. It is empty within 10 s of that one.
  std::string TakeReport(consensus::Instant now);

 private:
  struct Limit {
    Counter* counter = nullptr;
    std::string text;
    uint64_t unreported = 0;
    std::string last_address;
  };

  MetricsRegistry* const registry_;
  const std::string label_;
  std::atomic<size_t> unauthenticated_bytes_{0};
  std::mutex mutex_;  // Guards the rest.
  std::vector<Limit> limits_;
  consensus::Instant quiet_until_ = consensus::Instant::min();
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_ACCEPT_LIMIT_TALLY_H_
