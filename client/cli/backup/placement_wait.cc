// See placement_wait.h.

#include "client/cli/backup/placement_wait.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <set>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "api/nodes/node_groups.h"

namespace rasputin::client::backup {
namespace {

constexpr std::chrono::milliseconds kPlacementPoll(200);
constexpr std::chrono::minutes kPlacementPatience(1);

std::set<uint64_t> StoresThatFit(const admin::v1::ListStoresResponse& listed,
                                 const type::v1::CollectionOptions& options) {
  const auto& required = options.placement().required_labels();
  std::set<uint64_t> fit;
  for (const type::v1::StoreDescriptor& store : listed.stores()) {
    const auto has = [&store](const auto& label) {
      const auto own = store.locality().find(label.first);
      return own != store.locality().end() && own->second == label.second;
    };
    if (std::all_of(required.begin(), required.end(), has)) fit.insert(store.store_id());
  }
  return fit;
}

// A node holds at most one voter of a range.
size_t CountNodesThatFit(const admin::v1::ListStoresResponse& listed,
                         const std::set<uint64_t>& fit) {
  const auto fits = [&fit](const auto* store) { return fit.count(store->store_id()) != 0; };
  size_t count = 0;
  for (const auto& node : api::GroupByNode(listed.stores())) {
    if (std::any_of(node.begin(), node.end(), fits)) ++count;
  }
  return count;
}

// It is enough that a write reaches as many disks as it will with all voters. The cluster aims at
// an odd number of those.
bool IsPlaced(const type::v1::RangeDescriptor& range, const std::set<uint64_t>& fit,
              size_t voters_wanted) {
  size_t voters = 0;
  for (const type::v1::ReplicaDescriptor& replica : range.replicas()) {
    if (fit.count(replica.store_id()) == 0) return false;
    if (replica.role() <= type::v1::REPLICA_ROLE_VOTER) ++voters;
  }
  return voters / 2 + 1 >= (voters_wanted + 1) / 2;
}

}  // namespace

absl::Status CheckLabels(Admin* admin, const std::string& name,
                         const type::v1::CollectionOptions& options, const char* advice) {
  const auto& required = options.placement().required_labels();
  if (required.empty()) return absl::OkStatus();
  const auto stores = admin->ListStores();
  if (absl::IsPermissionDenied(stores.status())) return absl::OkStatus();
  if (!stores.ok() || !StoresThatFit(*stores, options).empty()) return stores.status();
  return absl::FailedPreconditionError(absl::StrCat(
      "no store has the labels ", absl::StrJoin(required, ",", absl::PairFormatter("=")),
      ", which the collection '", name, "' requires; start nodes with this --locality, or ",
      advice));
}

absl::Status AwaitPlacement(Admin* admin, const std::string& name,
                            const type::v1::CollectionOptions& options) {
  uint64_t generations_seen = 0;
  auto changed_at = std::chrono::steady_clock::now();
  for (;; std::this_thread::sleep_for(kPlacementPoll)) {
    const auto routes = admin->ListRanges(name);
    if (!routes.ok()) return routes.status();
    const auto stores = admin->ListStores();
    if (!stores.ok()) return stores.status();
    const std::set<uint64_t> fit = StoresThatFit(*stores, options);
    const size_t voters_wanted =
        std::min<size_t>(options.replication_factor(), CountNodesThatFit(*stores, fit));
    bool placed = true;
    uint64_t generations = 0;
    for (const admin::v1::RangeRoute& route : *routes) {
      placed &= IsPlaced(route.range(), fit, voters_wanted);
      generations += route.range().generation();
    }
    if (placed) return absl::OkStatus();
    const auto now = std::chrono::steady_clock::now();
    if (std::exchange(generations_seen, generations) != generations) changed_at = now;
    if (fit.empty() || now > changed_at + kPlacementPatience) {
      return absl::FailedPreconditionError(absl::StrCat(
          "the collection '", name,
          "' does not get the replicas that its saved options demand, and `rasputin doctor` says "
          "why; mend that and repeat the command, or restore with --without-options"));
    }
  }
}

}  // namespace rasputin::client::backup
