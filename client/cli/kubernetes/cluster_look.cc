// Implements cluster_look.h with calls that need only the permission to inspect.

#include "client/cli/kubernetes/cluster_look.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "api/nodes/node_of_store.h"
#include "api/nodes/store_folders.h"
#include "api/route/host_port.h"

namespace rasputin::client::kubernetes {
namespace {

// The StatefulSet is read between two looks, so a look must not take long.
constexpr std::chrono::seconds kLookTimeout(5);

std::string ObstacleOf(const absl::StatusOr<admin::v1::GetPlanResponse>& plan) {
  if (!plan.ok()) return "";
  if (plan->off()) return "Nothing moves, because the node that decides has --placement=false.";
  if (plan->paused()) return "Nothing moves until `rasputin plan resume`.";
  return plan->obstacles().empty() ? "" : absl::StrCat("The plan says: ", plan->obstacles(0), ".");
}

absl::StatusOr<admin::v1::GetStatusResponse> AskStoreInService(const ClientOptions& options) {
  auto status = Admin(options).GetStatus();
  if (!status.ok() || status->initialized()) return status;
  return absl::FailedPreconditionError("the node has not joined yet");
}

}  // namespace

ClusterLook::ClusterLook(ClientOptions own_node, std::string storage_dir)
    : own_node_(std::move(own_node)), storage_dir_(std::move(storage_dir)) {
  own_node_.endpoints.resize(1);
  own_node_.deadline = kLookTimeout;
}

absl::StatusOr<admin::v1::GetStatusResponse> ClusterLook::AskOwnNode() const {
  auto status = AskStoreInService(own_node_);
  const std::optional<api::HostPort> first = api::SplitHostPort(own_node_.endpoints[0]);
  if (status.ok() || !first.has_value()) return status;
  for (const auto& [number, folder] : api::FindStoreFolders(storage_dir_)) {
    ClientOptions options = own_node_;
    options.endpoints = {
        api::JoinHostPort(first->host, first->port + static_cast<int>(number) - 1)};
    if (auto further = AskStoreInService(options); further.ok()) return further;
  }
  return status;
}

absl::Status ClusterLook::FindOwnStore() {
  const auto status = AskOwnNode();
  if (!status.ok()) return status.status();
  for (const admin::v1::StoreStatus& one : status->stores()) {
    if (one.store().store_id() == status->store_id()) node_name_ = api::NodeOf(one.store());
  }
  // The ids ascend, so the seeds, which stay, are asked first. The own node comes last.
  all_nodes_ = own_node_;
  all_nodes_.cluster_id = status->cluster_id();
  all_nodes_.endpoints.clear();
  for (const admin::v1::StoreStatus& one : status->stores()) {
    if (api::NodeOf(one.store()) == node_name_) continue;
    all_nodes_.endpoints.push_back(one.store().client_address());
  }
  all_nodes_.endpoints.push_back(own_node_.endpoints[0]);
  own_store_ = status->store_id();
  others_.emplace(all_nodes_);
  return absl::OkStatus();
}

absl::StatusOr<admin::v1::ListStoresResponse> ClusterLook::ListOwnStores() {
  auto list = others_->ListStores();
  const bool foreign =
      list.ok() ? list->cluster_id() != all_nodes_.cluster_id : absl::IsOutOfRange(list.status());
  if (!foreign) return list;
  std::vector<std::string>& addresses = all_nodes_.endpoints;
  std::rotate(addresses.begin(), addresses.begin() + 1, addresses.end());
  others_.emplace(all_nodes_);
  return absl::UnavailableError("the address of a store leads to another cluster");
}

absl::StatusOr<ClusterView> ClusterLook::Look() {
  if (!others_.has_value()) {
    if (absl::Status found = FindOwnStore(); !found.ok()) return found;
  }
  const auto list = ListOwnStores();
  if (!list.ok()) return absl::UnavailableError(list.status().message());
  ClusterView view;
  view.own_store = own_store_;
  const bool has_siblings =
      std::any_of(list->stores().begin(), list->stores().end(),
                  [](const auto& store) { return api::StoreNumberOf(store) > 1; });
  if (has_siblings) view.own_node = node_name_;
  for (const admin::v1::StoreStatus& one : list->statuses()) {
    const bool leaves = one.store().state() == type::v1::STORE_STATE_DECOMMISSIONING;
    view.stores.push_back({one.store().store_id(), leaves, one.ranges(), one.reachable()});
    if (has_siblings) view.stores.back().node = api::NodeOf(one.store());
  }
  view.obstacle = ObstacleOf(others_->GetPlan());
  std::vector<uint64_t> own;
  for (const auto& store : list->stores()) {
    if (api::NodeOf(store) == node_name_) own.push_back(store.store_id());
  }
  // Without this answer, the view still shows the stores that are down.
  const auto verdict = others_->CheckStop(own);
  if (!verdict.ok()) return view;
  std::set<uint64_t> leaving;
  for (const StoreView& store : view.stores) {
    if (store.decommissioning) leaving.insert(store.id);
  }
  // After a cancelled scale-down, leaving stores would otherwise wait for each other.
  const bool is_leaving =
      std::any_of(own.begin(), own.end(), [&](uint64_t id) { return leaving.count(id) > 0; });
  for (const uint64_t id : verdict->awaited_store_ids()) {
    if (view.awaited_store == 0 && !(is_leaving && leaving.count(id) > 0)) view.awaited_store = id;
  }
  return view;
}

}  // namespace rasputin::client::kubernetes
