// Serves the call Watch of etcd's API. README.md has the rules.
//
// It answers through `OpenCall::completion`, so another service can watch keys by starting a call
// of its own from the CallTable. The class is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_WATCH_WATCH_SERVICE_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_WATCH_WATCH_SERVICE_H_

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <set>

#include "absl/container/flat_hash_map.h"
#include "server/front/services/etcd/link/etcd_service.h"
#include "server/front/services/etcd/watch/keyspace_feed.h"
#include "server/front/services/etcd/watch/watch_stream.h"

namespace rasputin::server {

class WatchService : public EtcdService {
 public:
  WatchService(PartList* parts, const FrontOptions* options, FrontCounters* counters,
               api::Router* router, Dispatcher* dispatcher, CallTable* calls, Keyspaces* keyspaces)
      : EtcdService(parts, calls, keyspaces),
        options_(options),
        counters_(counters),
        router_(router),
        dispatcher_(dispatcher) {}

  // The task keeps the call's stream open, but only Run sends its responses. So an event for very
  // many watches wakes no task.
  Task<CallResult> Watch(KeyspaceCall call);

  // Lets the streams take turns, for a bounded time. Returns true if it has done all their work.
  bool Run();
  bool HasWork() const;

 private:
  struct Watched {
    Watched(const ClockReading& now, const WatchContext& context) : feed(now, context) {}

    KeyspaceFeed feed;
    std::shared_ptr<const Collection> collection;
    std::set<CallId> calls;
    Instant used_at;
  };
  struct Open {
    std::shared_ptr<Watched> watched;
    std::unique_ptr<WatchStream> stream;
    bool is_queued = false;
    bool is_closed = false;  // The call has ended, and Run removes its many watches bit by bit.
  };

  WatchStream* OpenStream(KeyspaceCall call);
  // Returns the time from one notice of progress to the next.
  Duration NotifyPeriod() const;
  void Close(CallId id);
  std::shared_ptr<Watched> FindOrStartFeed(uint64_t keyspace);
  // A stream that is woken judges its caller again.
  Task<> ReviewStreams(Watched* watched, bool wakes);
  // Gives a feed its ticks, until it has failed or is no longer used.
  Task<> Tend(uint64_t keyspace);
  void Wake(CallId id);

  const FrontOptions* const options_;
  FrontCounters* const counters_;
  api::Router* const router_;
  Dispatcher* const dispatcher_;
  // The key is the keyspace. A feed that has failed leaves this map before its streams have ended.
  std::map<uint64_t, std::shared_ptr<Watched>> watched_;
  absl::flat_hash_map<CallId, Open> open_;  // This map is never iterated.
  std::deque<CallId> queue_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_WATCH_WATCH_SERVICE_H_
