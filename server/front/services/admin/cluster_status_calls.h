// Serves GetStatus and ListStores of ClusterService.
//
// Both read the directory and then ask every store. GetStatus limits the time for each part, so it
// also answers while half of the cluster is down. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_CLUSTER_STATUS_CALLS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_CLUSTER_STATUS_CALLS_H_

#include <cstdint>
#include <map>

#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/calls/call_table.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/directory/meta_client.h"
#include "server/front/directory/upgrade_plan.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/routing/front_part.h"

namespace rasputin::server {

class ClusterStatusCalls : public FrontPart {
 public:
  ClusterStatusCalls(PartList* parts, const FrontOptions* options, StorePort* store,
                     api::Router* router, Dispatcher* dispatcher, MetaClient* meta,
                     ClusterVersion* version)
      : FrontPart(parts),
        options_(options),
        store_(store),
        router_(router),
        dispatcher_(dispatcher),
        meta_(meta),
        version_(version) {}

  Task<CallResult> GetStatus(OpenCall call, admin::v1::GetStatusRequest request);
  Task<CallResult> ListStores(OpenCall call, admin::v1::ListStoresRequest request);

 private:
  // What the meta range has told so far.
  struct Census {
    uint64_t collections = 0;
    uint64_t ranges = 0;
    std::map<uint64_t, uint64_t> ranges_on;  // Counts the ranges of each store.
  };

  // Brings the router's list of stores up to date, and counts. Returns the first failure.
  Task<RangeAnswer> TakeCensus(bool counts_collections, Instant deadline, Census* census);
  // Returns the status of each store that the router knows, even if it does not answer.
  Task<StoreStatuses> AskStores(Census census, Instant deadline);

  const FrontOptions* const options_;
  StorePort* const store_;
  api::Router* const router_;
  Dispatcher* const dispatcher_;
  MetaClient* const meta_;
  ClusterVersion* const version_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_CLUSTER_STATUS_CALLS_H_
