// Serves ListLoads of ClusterService, which shows the busiest ranges of the cluster.
//
// It asks every store that this node knows. Each has a time limit, so the call also succeeds while
// stores are down. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_CLUSTER_LOAD_CALLS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_CLUSTER_LOAD_CALLS_H_

#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/calls/call_table.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/routing/front_part.h"
#include "server/front/services/admin/hot_key_finder.h"

namespace rasputin::server {

class ClusterLoadCalls : public FrontPart {
 public:
  ClusterLoadCalls(PartList* parts, const FrontOptions* options, api::Router* router,
                   Dispatcher* dispatcher, HotKeyFinder* hot_keys)
      : FrontPart(parts),
        options_(options),
        router_(router),
        dispatcher_(dispatcher),
        hot_keys_(hot_keys) {}

  Task<CallResult> ListLoads(OpenCall call, admin::v1::ListLoadsRequest request);

 private:
  Task<> AddHotKeys(CallId call, admin::v1::ListLoadsResponse* response, Instant deadline);

  const FrontOptions* const options_;
  api::Router* const router_;
  Dispatcher* const dispatcher_;
  HotKeyFinder* const hot_keys_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_CLUSTER_LOAD_CALLS_H_
