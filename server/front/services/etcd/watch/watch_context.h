// What the parts of the watch service share: the way to a keyspace, and the node's limits.
//
// Events take the same memory as those of server/front/changes, and watches have their own. Nothing
// here is thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_WATCH_WATCH_CONTEXT_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_WATCH_WATCH_CONTEXT_H_

#include <cstdint>

#include "server/front/admission/front_counters.h"
#include "server/front/routing/front_options.h"
#include "server/front/services/etcd/link/keyspaces.h"

namespace rasputin::server {

// A class gets this context by deriving from it.
class WatchContext {
 public:
  WatchContext(const FrontOptions* options, FrontCounters* counters, api::Router* router,
               Scheduler* scheduler, Dispatcher* dispatcher, CallTable* calls, Keyspaces* keyspaces,
               uint64_t keyspace)
      : options_(options),
        counters_(counters),
        router_(router),
        scheduler_(scheduler),
        dispatcher_(dispatcher),
        calls_(calls),
        keyspaces_(keyspaces),
        keyspace_(keyspace) {}

 protected:
  SubscriptionCounters& counters() const { return counters_->subscriptions; }
  const SubscriptionOptions& limits() const { return options_->subscriptions; }
  bool IsMemoryFull() const { return counters().bytes > limits().memory_bytes; }
  uint64_t Shown() const { return keyspaces_->Shown(keyspace_); }

  const FrontOptions* const options_;
  FrontCounters* const counters_;
  api::Router* const router_;
  Scheduler* const scheduler_;
  Dispatcher* const dispatcher_;
  CallTable* const calls_;
  Keyspaces* const keyspaces_;
  const uint64_t keyspace_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_WATCH_WATCH_CONTEXT_H_
