// Serves GetPlan, SetPlacement, DrainStore and DecommissionStore of ClusterService.
//
// An operator's request is written to the meta range, and the plan comes from that range's leader.
// The class moves nothing itself; server/front/autopilot/placement_controller.h does. It is not
// thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_CLUSTER_PLACEMENT_CALLS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_CLUSTER_PLACEMENT_CALLS_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/call_table.h"
#include "server/front/directory/meta_client.h"
#include "server/front/routing/front_part.h"

namespace rasputin::server {

inline constexpr char kPlacementIsOff[] =
    "the cluster has --placement=false: nothing is moved until `rasputin cluster settings "
    "placement true`";

class ClusterPlacementCalls : public FrontPart {
 public:
  ClusterPlacementCalls(PartList* parts, const FrontOptions* options, api::Router* router,
                        Dispatcher* dispatcher, MetaClient* meta)
      : FrontPart(parts),
        options_(options),
        router_(router),
        dispatcher_(dispatcher),
        meta_(meta) {}

  Task<CallResult> GetPlan(OpenCall call, admin::v1::GetPlanRequest request);
  Task<CallResult> SetPlacement(OpenCall call, admin::v1::SetPlacementRequest request);
  Task<CallResult> DrainStore(OpenCall call, admin::v1::DrainStoreRequest request);
  Task<CallResult> DecommissionStore(OpenCall call, admin::v1::DecommissionStoreRequest request);

 private:
  // Returns the store's present row if it may take the state.
  Task<RefusalOr<type::v1::StoreDescriptor>> CheckNewState(uint64_t store_id,
                                                           type::v1::StoreState state,
                                                           Instant deadline);
  // Returns the refusal unless each of the store's replicas could go to one of the `others`.
  Task<std::optional<CallResult>> CheckRoomForReplicas(
      uint64_t store, std::vector<type::v1::StoreDescriptor> others, Instant deadline);
  // Asks the presumed leader of the meta range for its plan. Returns nullopt if none is known.
  Task<std::optional<RangeAnswer>> AskController(Instant deadline);

  const FrontOptions* const options_;
  api::Router* const router_;
  Dispatcher* const dispatcher_;
  MetaClient* const meta_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_CLUSTER_PLACEMENT_CALLS_H_
