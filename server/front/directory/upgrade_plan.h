// Decides from what the stores say whether, when and how far the cluster version can be raised.
//
// The functions are pure. GetStatus shows the plan, and upgrader.h acts on it.

#ifndef RASPUTIN_SERVER_FRONT_DIRECTORY_UPGRADE_PLAN_H_
#define RASPUTIN_SERVER_FRONT_DIRECTORY_UPGRADE_PLAN_H_

#include <cstdint>
#include <string>

#include "rasputin/admin/v1/admin.pb.h"

namespace rasputin::server {

using StoreStatuses = google::protobuf::RepeatedPtrField<admin::v1::StoreStatus>;

struct UpgradePlan {
  admin::v1::UpgradeStatus status;
  uint32_t target = 0;  // The version that can come into force now, or 0 if there is none.
};

// `stores` must hold every listed store, also those that have not answered.
UpgradePlan PlanUpgrade(uint32_t cluster_version, const StoreStatuses& stores);

struct HoldProgress {
  std::string failure;      // Why the store has not saved the change; empty: it has.
  bool may_follow = false;  // The store may still be writing.
};

// Judges the answer of a store that was told to hold the cluster at its version, or to release it.
HoldProgress JudgeHold(uint32_t cluster_version, bool release, const admin::v1::StoreStatus& store);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_DIRECTORY_UPGRADE_PLAN_H_
