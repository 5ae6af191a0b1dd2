// Says which stores belong to one node. Such stores are *siblings*, and fail together.
//
// A node is named by the peer address of its first store. Each further store has that name and its
// own number in two labels, which older programs keep and pass on like any other. So a node with
// one store has no such label. The functions are pure.

#ifndef RASPUTIN_API_NODES_NODE_OF_STORE_H_
#define RASPUTIN_API_NODES_NODE_OF_STORE_H_

#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"
#include "rasputin/type/v1/range.pb.h"

namespace rasputin::api {

inline constexpr char kNodeLabel[] = "rasputin/node";
inline constexpr char kStoreNumberLabel[] = "rasputin/store-number";

// Returns the name of the store's node. It refers to `store`. It is empty if the store has no
// address, and such a store has no siblings.
const std::string& NodeOf(const type::v1::StoreDescriptor& store);
// Returns the place of the store within its node, from 1.
uint32_t StoreNumberOf(const type::v1::StoreDescriptor& store);
// Returns true for two different stores of one node.
bool AreSiblings(const type::v1::StoreDescriptor& one, const type::v1::StoreDescriptor& other);

// Makes `store` the one with this number, at least 2, of that node.
void SetNode(const std::string& node, uint32_t number, type::v1::StoreDescriptor* store);
// Returns true for the two labels above, which no operator has given.
bool IsNodeLabel(absl::string_view name);

}  // namespace rasputin::api

#endif  // RASPUTIN_API_NODES_NODE_OF_STORE_H_
