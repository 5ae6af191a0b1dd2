// Makes lists of stores in which nodes have several stores.
//
// The function is pure.

#ifndef RASPUTIN_RANGE_TESTING_LISTED_NODES_H_
#define RASPUTIN_RANGE_TESTING_LISTED_NODES_H_

#include <cstdint>
#include <string>
#include <vector>

#include "api/nodes/node_of_store.h"
#include "rasputin/type/v1/range.pb.h"

namespace rasputin::range {

// Each element has the ids of one node's stores, in the order of their numbers.
inline std::vector<type::v1::StoreDescriptor> ListNodes(
    const std::vector<std::vector<uint64_t>>& nodes) {
  std::vector<type::v1::StoreDescriptor> stores;
  for (const std::vector<uint64_t>& ids : nodes) {
    const std::string host = "node" + std::to_string(ids.front()) + ":";
    for (uint32_t number = 1; number <= ids.size(); ++number) {
      type::v1::StoreDescriptor& store = stores.emplace_back();
      store.set_store_id(ids[number - 1]);
      store.set_peer_address(host + std::to_string(number));
      if (number > 1) api::SetNode(host + "1", number, &store);
    }
  }
  return stores;
}

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TESTING_LISTED_NODES_H_
