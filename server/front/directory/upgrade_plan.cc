// See upgrade_plan.h.

#include "server/front/directory/upgrade_plan.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"

namespace rasputin::server {

namespace {

uint32_t KnownBy(const admin::v1::StoreStatus& store) { return store.version().known(); }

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
  bool held_by_operator = false;
  for (const auto& store : stores) {
    const bool held = store.version().held_at() >= cluster_version;
    const bool by_flag = store.has_version() && !store.version().has_agrees_in_seconds();
    if (held || (by_flag && newest > cluster_version)) {
      status.add_holding_store_ids(store.store().store_id());
    }
    held_by_operator |= held;
  }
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
    known_by_all = std::min(known_by_all, KnownBy(store));
    prepared = std::max(prepared, version.prepared());
    wait_seconds = std::max(wait_seconds, version.agrees_in_seconds());
  }
  if (!status.obstacles().empty()) return plan;
  plan.target = known_by_all;
  if (held_by_operator) return plan;
  if (prepared >= plan.target) {
    // An interrupted attempt has closed the way back already, so waiting would gain nothing.
    status.set_finishes_in_seconds(0);
  } else if (status.holding_store_ids().empty()) {
    status.set_finishes_in_seconds(wait_seconds);
  }
  return plan;
}

HoldProgress JudgeHold(uint32_t cluster_version, bool release,
                       const admin::v1::StoreStatus& store) {
  const std::string name = absl::StrCat("store ", store.store().store_id());
  const admin::v1::StoreVersion& version = store.version();
  if (!store.reachable()) {
    return {absl::StrCat(name, " does not answer", release ? " and may still hold" : "",
                         ": repeat the command when it is back")};
  }
  if (release ? version.held_at() == 0 : version.held_at() >= cluster_version) return {};
  if (!release && version.prepared() > cluster_version) {
    return {absl::StrCat(name, " already refuses the older program, because finishing has begun: ",
                         "`rasputin cluster upgrade --finish` completes it")};
  }
  const std::string& error = version.write_error();
  return {absl::StrCat(name, " has not written the file log/HOLD",
                       error.empty() ? "" : absl::StrCat(" (", error, ")"),
                       ": see to its disk, then repeat the command"),
          /*may_follow=*/true};
}

}  // namespace rasputin::server
