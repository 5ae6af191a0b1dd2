// The nodes to which the stores of a status belong, and the names by which operators call them.
//
// The functions are pure. Their results point into the list.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_CLUSTER_NODE_LIST_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_CLUSTER_NODE_LIST_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "rasputin/admin/v1/admin.pb.h"

namespace rasputin::client {

using StoreStatusList = google::protobuf::RepeatedPtrField<admin::v1::StoreStatus>;
// It is never empty, and begins with the node's first store.
using NodeStores = std::vector<const admin::v1::StoreStatus*>;

std::vector<NodeStores> ListNodes(const StoreStatusList& stores);
std::vector<uint64_t> StoreIdsOf(const NodeStores& node);

// `name` is a host, or the peer or client address of one of the node's stores. Returns
// INVALID_ARGUMENT unless it fits exactly one node.
absl::StatusOr<NodeStores> FindNode(const StoreStatusList& stores, const std::string& name);
// Returns INVALID_ARGUMENT if the stores are those of a lost node and of its successor.
absl::Status CheckIsOneNode(const NodeStores& found, const std::string& name);

// Returns a text such as "store 1" or "stores 1, 2".
template <typename Ids>
std::string StoreIdsText(const Ids& ids) {
  return absl::StrCat(ids.size() == 1 ? "store " : "stores ", absl::StrJoin(ids, ", "));
}

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_CLUSTER_NODE_LIST_H_
