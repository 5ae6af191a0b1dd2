// Tells surveys, the log and the metrics what the clients of this node suffer, or soon will.
//
// The ports fill its tallies. It adds the connections that they have turned away, and what the
// front end knows about the collections concerned. Only Review ever waits for the event loop.
// The class is thread-safe.

#ifndef RASPUTIN_SERVER_STATUS_INSPECTION_CLIENT_MONITOR_H_
#define RASPUTIN_SERVER_STATUS_INSPECTION_CLIENT_MONITOR_H_

#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "consensus/core/types.h"
#include "rasputin/inspection/v1/inspection.pb.h"
#include "server/front/access/permissions_holder.h"
#include "server/telemetry/metrics/metrics.h"
#include "server/telemetry/troubles/token_uses.h"
#include "server/telemetry/troubles/trouble_tally.h"

namespace rasputin::server {

class ClientMonitor {
 public:
  // What the front end knows about a collection. The last three describe its longest wait, if any.
  struct Clue {
    uint64_t collection_id = 0;
    uint64_t range_id = 0;
    uint64_t leader_store_id = 0;
    std::string waits_for = {};
  };
  // The key is the name. The empty one stands for any collection.
  using Clues = std::map<std::string, Clue>;
  // Updates the values, as far as it can.
  using FindClues = std::function<void(Clues*)>;

  // The registry and the permissions must outlive this object.
  ClientMonitor(const MetricsRegistry* registry, const PermissionsHolder* permissions)
      : registry_(registry), permissions_(permissions) {}

  TroubleTally* troubles() { return &troubles_; }
  TokenUses* token_uses() { return &token_uses_; }

  // One thread must call this every second.
  void Review(const consensus::ClockReading& now, const FindClues& find_clues);
  void Report(consensus::Instant now, inspection::v1::Health* health);
  // Returns Prometheus text.
  std::string RenderMetrics(consensus::Instant now);

 private:
  void CountLostConnections(consensus::Instant now);
  void UpdateClues(consensus::Instant now, const FindClues& find_clues);
  void LogTroubles(consensus::Instant now);
  void ReviewTokens(const consensus::ClockReading& now);

  const MetricsRegistry* const registry_;
  const PermissionsHolder* const permissions_;
  TroubleTally troubles_;
  TokenUses token_uses_;

  // These belong to Review.
  std::map<const Counter*, uint64_t> counted_;
  bool suffering_ = false;
  consensus::Instant logs_troubles_at_;
  consensus::Instant reviews_tokens_at_;
  std::map<std::string, std::string> logged_expiries_;  // The key is the id of the token.

  std::mutex mutex_;  // Guards changes of the rest, and other readers than Review.
  Clues clues_;
  std::vector<type::v1::Token> expiring_tokens_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_INSPECTION_CLIENT_MONITOR_H_
