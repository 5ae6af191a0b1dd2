// See node_of_store.h.

#include "api/nodes/node_of_store.h"

#include "absl/strings/numbers.h"

namespace rasputin::api {

const std::string& NodeOf(const type::v1::StoreDescriptor& store) {
  const auto label = store.locality().find(kNodeLabel);
  return label == store.locality().end() ? store.peer_address() : label->second;
}

uint32_t StoreNumberOf(const type::v1::StoreDescriptor& store) {
  const auto label = store.locality().find(kStoreNumberLabel);
  uint32_t number = 0;
  const bool given = label != store.locality().end() && absl::SimpleAtoi(label->second, &number);
  return given && number > 1 ? number : 1;
}

bool AreSiblings(const type::v1::StoreDescriptor& one, const type::v1::StoreDescriptor& other) {
  return one.store_id() != other.store_id() && !NodeOf(one).empty() && NodeOf(one) == NodeOf(other);
}

void SetNode(const std::string& node, uint32_t number, type::v1::StoreDescriptor* store) {
  (*store->mutable_locality())[kNodeLabel] = node;
  (*store->mutable_locality())[kStoreNumberLabel] = std::to_string(number);
}

bool IsNodeLabel(absl::string_view name) { return name == kNodeLabel || name == kStoreNumberLabel; }

}  // namespace rasputin::api
