// Decides from what the stores say whether, when and how far the cluster version can be raised.
//
// The function is pure. GetStatus shows its result, and upgrader.h acts on it.

#ifndef RASPUTIN_SERVER_DIRECTORY_UPGRADE_PLAN_H_
#define RASPUTIN_SERVER_DIRECTORY_UPGRADE_PLAN_H_

#include <cstdint>

#include "rasputin/admin/v1/admin.pb.h"

namespace rasputin::server {

using StoreStatuses = google::protobuf::RepeatedPtrField<admin::v1::StoreStatus>;

struct UpgradePlan {
  admin::v1::UpgradeStatus status;
  uint32_t target = 0;  // The version that can come into force now, or 0 if there is none.
};

// `stores` must hold every listed store, also those that have not answered.
UpgradePlan PlanUpgrade(uint32_t cluster_version, const StoreStatuses& stores);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_DIRECTORY_UPGRADE_PLAN_H_
