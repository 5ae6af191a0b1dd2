// Implements cluster_look.h with calls that need only the right to inspect.

#include "client/kubernetes/cluster_look.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"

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

}  // namespace

ClusterLook::ClusterLook(ClientOptions own_node) : own_node_(std::move(own_node)) {
  own_node_.endpoints.resize(1);
  own_node_.deadline = kLookTimeout;
}

absl::Status ClusterLook::FindOwnStore() {
  const auto status = Admin(own_node_).GetStatus();
  if (!status.ok()) return status.status();
  if (!status->initialized()) return absl::FailedPreconditionError("the node has not joined yet");
  // The ids ascend, so the seeds, which stay, are asked first. The own node comes last.
  all_nodes_ = own_node_;
  all_nodes_.cluster_id = status->cluster_id();
  all_nodes_.endpoints.clear();
  for (const admin::v1::StoreStatus& one : status->stores()) {
    if (one.store().store_id() == status->store_id()) continue;
    all_nodes_.endpoints.push_back(one.store().client_address());
  }
  all_nodes_.endpoints.push_back(own_node_.endpoints[0]);
  own_store_ = status->store_id();
  others_.emplace(all_nodes_);
  return absl::OkStatus();
}

absl::StatusOr<admin::v1::ListStoresResponse> ClusterLook::ListOwnStores() {
  auto list = others_->ListStores();
  if (list.ok() && list->cluster_id() == 0) {  // Up to version 0.3.0, only the status has it.
    const auto status = others_->GetStatus();
    if (!status.ok()) return status.status();
    list->set_cluster_id(status->cluster_id());
  }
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
  for (const admin::v1::StoreStatus& one : list->statuses()) {
    const bool leaves = one.store().state() == type::v1::STORE_STATE_DECOMMISSIONING;
    view.stores.push_back({one.store().store_id(), leaves, one.ranges(), one.reachable()});
  }
  view.obstacle = ObstacleOf(others_->GetPlan());
  return view;
}

}  // namespace rasputin::client::kubernetes
