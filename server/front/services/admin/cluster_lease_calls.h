// Serves TransferLease of ClusterService, for operators and for the placement controller.
//
// The call succeeds once the target store serves the range. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_CLUSTER_LEASE_CALLS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_CLUSTER_LEASE_CALLS_H_

#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/calls/call_table.h"
#include "server/front/directory/meta_client.h"
#include "server/front/routing/front_part.h"
#include "server/front/routing/leader_finder.h"

namespace rasputin::server {

class ClusterLeaseCalls : public FrontPart {
 public:
  ClusterLeaseCalls(PartList* parts, const FrontOptions* options, api::Router* router,
                    Dispatcher* dispatcher, MetaClient* meta, LeaderFinder* leaders)
      : FrontPart(parts),
        options_(options),
        router_(router),
        dispatcher_(dispatcher),
        meta_(meta),
        leaders_(leaders) {}

  Task<CallResult> TransferLease(OpenCall call, admin::v1::TransferLeaseRequest request);

 private:
  const FrontOptions* const options_;
  api::Router* const router_;
  Dispatcher* const dispatcher_;
  MetaClient* const meta_;
  LeaderFinder* const leaders_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_CLUSTER_LEASE_CALLS_H_
