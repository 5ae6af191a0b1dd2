// Knows which node leads the range of a key, and follows splits, merges and moves of leadership.
//
// A node forwards what it does not lead, so no error reveals a stale route. FollowRanges does not
// report a new leader either. The cache therefore checks the routes that are in use: it sends
// LookupRange to the node that has just answered for a key, which must have found the leader.
// No call waits for a check, an idle client sends none, and there is no thread. Thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_LEADER_CACHE_H_
#define RASPUTIN_CLIENT_INTERNAL_LEADER_CACHE_H_

#include <grpcpp/channel.h>
#include <grpcpp/completion_queue.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "absl/strings/string_view.h"
#include "api/route/router.h"
#include "client/client_options.h"
#include "client/internal/proxy_check.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/v1/error.pb.h"

namespace rasputin::client {

class LeaderCache {
 public:
  using Clock = std::chrono::steady_clock;

  struct Route {
    uint64_t range_id = 0;      // This is 0 if the range is unknown.
    absl::string_view address;  // If empty, any node will do. It is valid as long as the cache.
    bool wants_check = false;   // The caller should call Check once a node has answered.
  };

  // Unless `cluster_id` is 0, the cache learns nothing from the lookups of other clusters.
  explicit LeaderCache(const ClientOptions& options);
  // Cancels the checks that are under way.
  ~LeaderCache();

  // Returns where to send a request. In all methods an empty collection means the default one.
  // With `follower` it names one of the range's followers, if there is any. Each client keeps to
  // one, and different clients choose differently. If the range spans zones, it names no node,
  // because an endpoint knows which replica is near.
  Route Find(const std::string& collection, const std::string& key, Clock::time_point now,
             bool follower = false);
  // Returns the id of a collection, or 0 if it is not known yet.
  uint64_t CollectionId(const std::string& collection);
  // Returns the cluster that has named the addresses, or 0 if it has not told its id [L-18].
  uint64_t cluster_id() const { return cluster_id_; }
  // Begins to ask the node at `channel` for the route of the key.
  void Check(const std::shared_ptr<grpc::Channel>& channel, bool endpoint,
             const std::string& collection, const std::string& key);
  // Learns from the checks that have ended. It does not wait.
  void CollectChecks(Clock::time_point now);

  // Learns the answer to a lookup in `collection`. If an endpoint answers for another cluster than
  // before, all routes are dropped. No other node can change the cluster.
  void Learn(bool endpoint, const std::string& collection,
             const admin::v1::LookupRangeResponse& response, Clock::time_point now);
  // Learns from an error of the node at `address`. After an error without a detail, Find avoids
  // that node for ten seconds. Returns true if the error names a leader that is new to the cache.
  bool LearnFromError(const std::optional<v1::ErrorDetail>& detail, const std::string& address,
                      Clock::time_point now);

 private:
  struct Lookup;

  // The callers of these hold `mutex_`. An address is empty if it is unknown or avoided.
  absl::string_view AddressOf(uint64_t store_id, Clock::time_point now);
  absl::string_view FollowerOf(uint64_t range_id, Clock::time_point now);
  bool SpansZones(uint64_t range_id) const;
  uint64_t RangeOf(const std::string& collection, const std::string& key) const;
  bool TakeCheck(uint64_t range_id, Clock::time_point now);

  const uint64_t only_cluster_;
  const uint64_t follower_choice_;
  // The first check makes the queue. That starts gRPC, after which a program cannot fork.
  std::unique_ptr<grpc::CompletionQueue> queue_;
  std::atomic<bool> checking_{false};  // Says without the mutex whether `lookups_` has entries.
  std::mutex mutex_;
  std::atomic<uint64_t> cluster_id_{0};
  uint64_t routers_cluster_ = 0;  // This is the last id that was not 0.
  api::Router router_;
  std::optional<ProxyCheck> proxies_;                       // It is set with `respect_proxies`.
  std::map<const void*, std::unique_ptr<Lookup>> lookups_;  // The key is the tag in `queue_`.
  std::map<uint64_t, Clock::time_point> check_due_;         // The key is the range id.
  // Holds every address that Find has returned. Entries stay, because routes point to their keys.
  std::map<std::string, Clock::time_point> avoided_until_;
  // Each check takes a credit. Credits come slowly with use, and quickly while lookups bring news.
  uint32_t credits_ = 1;
  uint64_t uses_since_check_ = 0;
  Clock::time_point last_check_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_LEADER_CACHE_H_
