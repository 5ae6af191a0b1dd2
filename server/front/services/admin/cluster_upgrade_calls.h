// Serves FinishUpgrade and HoldUpgrade of ClusterService.
//
// The steps are in server/front/directory/upgrader.h and upgrade_pause.h. The class is not
// thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_CLUSTER_UPGRADE_CALLS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_CLUSTER_UPGRADE_CALLS_H_

#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/calls/call_table.h"
#include "server/front/directory/upgrader.h"
#include "server/front/routing/front_part.h"

namespace rasputin::server {

class ClusterUpgradeCalls : public FrontPart {
 public:
  ClusterUpgradeCalls(PartList* parts, api::Router* router, Upgrader* upgrader)
      : FrontPart(parts), router_(router), upgrader_(upgrader) {}

  Task<CallResult> FinishUpgrade(OpenCall call, admin::v1::FinishUpgradeRequest request);
  Task<CallResult> HoldUpgrade(OpenCall call, admin::v1::HoldUpgradeRequest request);

 private:
  api::Router* const router_;
  Upgrader* const upgrader_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_CLUSTER_UPGRADE_CALLS_H_
