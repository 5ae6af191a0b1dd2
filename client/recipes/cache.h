// A copy in memory of all keys with a prefix: it loads a snapshot, and then follows the changes.
//
// It always shows whole transactions and never goes back, but it may lag. During an outage it keeps
// its last state. If the history is gone by then, it loads a new snapshot. A value that expires is
// hidden from then on by this machine's clock. When it is too large, refused by the cluster, or
// cancelled through its client, it drops its rows [L-30]. It has none in the child of a fork
// either. It owns one thread, and is thread-safe.

#ifndef RASPUTIN_CLIENT_RECIPES_CACHE_H_
#define RASPUTIN_CLIENT_RECIPES_CACHE_H_

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/cancellation.h"
#include "client/client.h"
#include "rasputin/change/v1/change.pb.h"

namespace rasputin::client {

class ThreadGuard;

struct CacheOptions {
  std::string prefix;
  std::string collection{};
  // Beyond about this size, the cache stops with RESOURCE_EXHAUSTED. While it loads a new snapshot,
  // it holds the old state too.
  size_t bytes_max = size_t{1} << 30;
};

class Cache {
 public:
  // Returns once the snapshot is loaded. The client must outlive the cache.
  static absl::StatusOr<std::unique_ptr<Cache>> Open(Client* client, const CacheOptions& options);
  ~Cache();
  Cache(const Cache&) = delete;
  Cache& operator=(const Cache&) = delete;

  std::optional<std::string> Get(const std::string& key) const;
  // Returns the keys that begin with `prefix` and their values, all of one state.
  std::map<std::string, std::string> Rows(const std::string& prefix = "") const;
  // While the cache has dropped its rows, Get and Rows find nothing, and these two give the cause.
  absl::StatusOr<std::optional<std::string>> TryGet(const std::string& key) const;
  absl::StatusOr<std::map<std::string, std::string>> TryRows(const std::string& prefix = "") const;
  // The cache has every change up to this version.
  uint64_t version() const;
  // Waits until the cache has a write to one of its keys, given the version of that write. Returns
  // false if `patience` ends first, or the cache stops.
  bool Await(uint64_t version, std::chrono::milliseconds patience) const;
  // Returns why the cache does not follow at present, or OK. By default an outage shows within
  // about 30 s. The cache keeps trying unless it has stopped.
  absl::Status status() const;
  // Returns whether the cache will never follow again, because it is too large, or because its
  // client is cancelled or has passed `ends_at`.
  bool stopped() const;

 private:
  struct Entry {
    bool LivesAt(uint64_t version) const { return expires == 0 || version < expires; }

    std::string value;
    uint64_t expires = 0;
  };
  struct State {
    void Set(const std::string& key, Entry entry);
    void Erase(const std::string& key);

    std::map<std::string, Entry> entries;
    std::set<std::pair<uint64_t, std::string>> expiries;
    size_t bytes = 0;
    uint64_t version = 0;
  };

  Cache(Client* client, const CacheOptions& options);
  absl::Status Load();
  absl::Status Follow();
  void Apply(const change::v1::SubscribeResponse& response);
  void Run();
  // The caller holds `mutex_`.
  void DropRows(const absl::Status& cause);

  const std::unique_ptr<const ThreadGuard> guard_;
  Client* const client_;
  const CacheOptions options_;
  Cancellation closing_;
  // Only the thread that loads and follows uses these two.
  bool too_large_ = false;
  std::string position_;  // It stands for the version, and is empty right after a load.
  mutable std::mutex mutex_;
  mutable std::condition_variable advanced_;
  State state_;
  absl::Status status_;
  absl::Status dropped_;  // It says why there are no rows, until a snapshot is loaded.
  bool stopped_ = false;
  std::thread thread_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_RECIPES_CACHE_H_
