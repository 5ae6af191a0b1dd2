// Serves ListLoads of ClusterService, which shows the busiest ranges of the cluster.
//
// It asks every store that this node knows. Each has a time limit, so the call also succeeds while
// stores are down. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_CLUSTER_LOAD_CALLS_H_
#define RASPUTIN_SERVER_FRONT_CALLS_CLUSTER_LOAD_CALLS_H_

#include <memory>

#include "absl/strings/cord.h"
#include "client/route/router.h"
#include "server/front/calls/call_table.h"
#include "server/front/routing/dispatcher.h"

namespace rasputin::server {

class ClusterLoadCalls {
 public:
  ClusterLoadCalls(const FrontOptions& options, CallTable* calls, Dispatcher* dispatcher,
                   client::Router* router);

  void List(const ClockReading& now, CallId id, const absl::Cord& request, Instant deadline);

 private:
  struct CallState;

  void AddReport(const std::shared_ptr<CallState>& state, int index, const RangeAnswer& answer);
  void Finish(const CallState& state);

  const FrontOptions options_;
  CallTable* const calls_;
  Dispatcher* const dispatcher_;
  client::Router* const router_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_CLUSTER_LOAD_CALLS_H_
