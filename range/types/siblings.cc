// See siblings.h.

#include "range/types/siblings.h"

#include <algorithm>
#include <string>

#include "api/nodes/node_of_store.h"

namespace rasputin::range {

Siblings::Siblings(consensus::StoreId self, const std::vector<type::v1::StoreDescriptor>& stores)
    : self_(self) {
  std::map<std::string, consensus::StoreId> lowest;
  for (const auto& store : stores) {
    const consensus::StoreId id(store.store_id());
    consensus::StoreId& name = lowest.try_emplace(api::NodeOf(store), id).first->second;
    name = std::min(name, id);
  }
  for (const auto& store : stores) {
    const consensus::StoreId id(store.store_id());
    const std::string& node = api::NodeOf(store);
    nodes_[id] = node.empty() ? id : lowest.at(node);
  }
}

consensus::StoreId Siblings::NodeOf(consensus::StoreId store) const {
  const auto found = nodes_.find(store);
  return found == nodes_.end() ? store : found->second;
}

}  // namespace rasputin::range
