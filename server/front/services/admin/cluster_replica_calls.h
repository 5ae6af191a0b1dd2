// Serves ChangeReplicas of ClusterService, for operators and for the placement controller.
//
// The call succeeds once the range has the requested members and the directory shows them.
// server/front/range_changes/member_change.h chooses each step. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_CLUSTER_REPLICA_CALLS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_CLUSTER_REPLICA_CALLS_H_

#include <cstddef>

#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/calls/call_table.h"
#include "server/front/directory/meta_client.h"
#include "server/front/routing/front_part.h"
#include "server/front/routing/leader_finder.h"

namespace rasputin::server {

class ClusterReplicaCalls : public FrontPart {
 public:
  ClusterReplicaCalls(PartList* parts, const FrontOptions* options, api::Router* router,
                      Dispatcher* dispatcher, MetaClient* meta, LeaderFinder* leaders)
      : FrontPart(parts),
        options_(options),
        router_(router),
        dispatcher_(dispatcher),
        meta_(meta),
        leaders_(leaders) {}

  Task<CallResult> ChangeReplicas(OpenCall call, admin::v1::ChangeReplicasRequest request);
  // The change is refused if it would leave fewer than `voters_min` voters. The placement
  // controller sets this bound, because it plans from the directory, which may be out of date.
  // With `while_vacant` it ends once a collection has claimed the range. If the task is
  // cancelled, the present round is completed, and a later call goes on from there.
  Task<CallResult> Change(admin::v1::ChangeReplicasRequest request, Instant deadline,
                          size_t voters_min, bool while_vacant);

 private:
  const FrontOptions* const options_;
  api::Router* const router_;
  Dispatcher* const dispatcher_;
  MetaClient* const meta_;
  LeaderFinder* const leaders_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_CLUSTER_REPLICA_CALLS_H_
