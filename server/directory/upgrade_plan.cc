// See upgrade_plan.h.

#include "server/directory/upgrade_plan.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "range/types/formats.h"

namespace rasputin::server {

namespace {

uint32_t KnownBy(const admin::v1::StoreStatus& store) {
  return range::VersionOrFirst(store.version().known());
}

// Returns an empty string if the store does not hinder the upgrade.
std::string ObstacleAt(const admin::v1::StoreStatus& store, uint32_t cluster_version) {
  const std::string name = absl::StrCat("store ", store.store().store_id());
  if (!store.reachable()) {
    return absl::StrCat(name, " does not answer: start it, or decommission it if it is lost");
  }
  if (KnownBy(store) <= cluster_version) {
    return absl::StrCat(name, " knows only cluster version ", KnownBy(store),
                        ": start the newer program there");
  }
  return store.version().disk_full() ? absl::StrCat(name, " has a full disk: make room") : "";
}

}  // namespace

UpgradePlan PlanUpgrade(uint32_t cluster_version, const StoreStatuses& stores) {
  uint32_t newest = cluster_version;
  for (const auto& store : stores) newest = std::max(newest, KnownBy(store));
  UpgradePlan plan;
  admin::v1::UpgradeStatus& status = plan.status;
  status.set_cluster_version(cluster_version);
  status.set_newest_version(newest);
  if (newest == cluster_version) return plan;

  uint32_t known_by_all = newest;
  uint32_t prepared = cluster_version;
  uint64_t wait_seconds = 0;
  for (const auto& store : stores) {
    const uint64_t id = store.store().store_id();
    const admin::v1::StoreVersion& version = store.version();
    const std::string obstacle = ObstacleAt(store, cluster_version);
    if (!obstacle.empty()) status.add_obstacles(obstacle);
    if (version.prepared() > cluster_version) status.add_prepared_store_ids(id);
    if (store.has_version() && !version.has_agrees_in_seconds()) status.add_holding_store_ids(id);
    known_by_all = std::min(known_by_all, KnownBy(store));
    prepared = std::max(prepared, version.prepared());
    wait_seconds = std::max(wait_seconds, version.agrees_in_seconds());
  }
  if (!status.obstacles().empty()) return plan;
  plan.target = known_by_all;
  if (prepared >= plan.target) {
    // An interrupted attempt has closed the way back already, so waiting would gain nothing.
    status.set_finishes_in_seconds(0);
  } else if (status.holding_store_ids().empty()) {
    status.set_finishes_in_seconds(wait_seconds);
  }
  return plan;
}

}  // namespace rasputin::server
