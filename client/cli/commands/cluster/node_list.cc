// See node_list.h.

#include "client/cli/commands/cluster/node_list.h"

#include <optional>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "api/nodes/node_groups.h"
#include "api/route/host_port.h"

namespace rasputin::client {
namespace {

bool NamesAddress(const std::string& name, const std::string& address) {
  const std::optional<api::HostPort> parts = api::SplitHostPort(address);
  return parts.has_value() && (name == address || api::WithoutBrackets(name) == parts->host);
}

}  // namespace

std::vector<NodeStores> ListNodes(const StoreStatusList& stores) {
  return api::GroupByNode(
      stores, [](const auto& status) -> const auto& { return status.store(); });
}

std::vector<uint64_t> StoreIdsOf(const NodeStores& node) {
  std::vector<uint64_t> ids;
  for (const admin::v1::StoreStatus* status : node) ids.push_back(status->store().store_id());
  return ids;
}

absl::StatusOr<NodeStores> FindNode(const StoreStatusList& stores, const std::string& name) {
  std::set<std::string> fitting;
  for (const admin::v1::StoreStatus& status : stores) {
    const type::v1::StoreDescriptor& store = status.store();
    if (NamesAddress(name, store.peer_address()) || NamesAddress(name, store.client_address())) {
      fitting.insert(api::NodeOf(store));
    }
  }
  if (fitting.empty()) {
    return absl::InvalidArgumentError(
        absl::StrCat("STORE must be a number, or the host or an address of a node, not '", name,
                     "'; `rasputin store ls` shows all"));
  }
  if (fitting.size() > 1) {
    return absl::InvalidArgumentError(absl::StrCat("'", name, "' fits several nodes; name one of ",
                                                   absl::StrJoin(fitting, ", ")));
  }
  NodeStores found;
  for (const NodeStores& node : ListNodes(stores)) {
    if (api::NodeOf(node[0]->store()) != *fitting.begin()) continue;
    found.insert(found.end(), node.begin(), node.end());
  }
  return found;
}

absl::Status CheckIsOneNode(const NodeStores& found, const std::string& name) {
  std::set<uint64_t> firsts;
  for (const admin::v1::StoreStatus* status : found) {
    if (api::StoreNumberOf(status->store()) <= 1) firsts.insert(status->store().store_id());
  }
  if (firsts.size() <= 1) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      "'", name, "' fits both the lost store ", *firsts.begin(), " and its successor, store ",
      *firsts.rbegin(), "; name each store by its id, which `rasputin store ls` shows"));
}

}  // namespace rasputin::client
