// What the parts of the watch service share: the way to a keyspace, and the node's limits.
//
// Watches of etcd count against the same limits as those of server/front/changes. Nothing here is
// thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ETCD_WATCH_WATCH_CONTEXT_H_
#define RASPUTIN_SERVER_FRONT_ETCD_WATCH_WATCH_CONTEXT_H_

#include <cstdint>
#include <memory>
#include <utility>

#include "server/front/admission/front_counters.h"
#include "server/front/etcd/link/keyspaces.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/routing/front_options.h"

namespace rasputin::server {

struct WatchContext {
  Keyspaces* keyspaces = nullptr;
  uint64_t keyspace = 0;

  Dispatcher& dispatcher() const { return keyspaces->items().dispatcher(); }
  SubscriptionCounters& counters() const { return dispatcher().counters().subscriptions; }
  const SubscriptionOptions& limits() const { return keyspaces->items().options().subscriptions; }
  bool IsMemoryFull() const { return counters().bytes > limits().memory_bytes; }
  uint64_t Shown() const { return keyspaces->Shown(keyspace); }
};

// Makes callbacks that do nothing once the object that holds the guard is destroyed.
class CallbackGuard {
 public:
  CallbackGuard() = default;
  CallbackGuard(const CallbackGuard&) = delete;
  CallbackGuard& operator=(const CallbackGuard&) = delete;

  template <typename Callback>
  auto operator()(Callback callback) const {
    return [alive = std::weak_ptr<bool>(alive_), callback = std::move(callback)](auto&&... given) {
      if (!alive.expired()) callback(std::forward<decltype(given)>(given)...);
    };
  }

 private:
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ETCD_WATCH_WATCH_CONTEXT_H_
