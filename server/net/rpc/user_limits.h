// Keeps the meters of all limited users of a store, which its executors share [T-140].
//
// It also bounds the memory of the requests that wait. A meter is dropped when its user has been
// idle for long. The class is thread-safe.

#ifndef RASPUTIN_SERVER_NET_RPC_USER_LIMITS_H_
#define RASPUTIN_SERVER_NET_RPC_USER_LIMITS_H_

#include <atomic>
#include <cstddef>
#include <memory>
#include <mutex>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "consensus/core/types.h"
#include "server/front/ports/rpc.h"
#include "server/net/rpc/rate_meter.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {

class UserLimits {
 public:
  // The requests that wait may take this much memory.
  static constexpr size_t kUserWaitingBytesMax = 32 << 20;
  static constexpr size_t kWaitingBytesMax = 128 << 20;

  struct User {
    std::mutex mutex;  // Guards the rest.
    RateMeter meter;
    // The moving mean of the bytes that one operation of such a call gets as its answer.
    absl::flat_hash_map<Rpc, double> answer_bytes;
    size_t waiting_bytes = 0;
    size_t pipelines = 0;  // These are open.
  };

  explicit UserLimits(MetricsRegistry* registry);

  std::shared_ptr<User> Find(consensus::Instant now, const std::string& name);

 private:
  friend class StreamLimit;

  struct Entry {
    std::shared_ptr<User> user;
    consensus::Instant used_at;
  };

  Counter* const delayed_;
  Counter* const refused_;
  std::atomic<size_t> waiting_bytes_{0};
  std::mutex mutex_;  // Guards the rest.
  absl::flat_hash_map<std::string, Entry> users_;
  consensus::Instant sweeps_at_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_RPC_USER_LIMITS_H_
