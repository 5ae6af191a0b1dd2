// Tests how stores are grouped into nodes.

#include "api/nodes/node_of_store.h"

#include <gtest/gtest.h>

namespace rasputin::api {
namespace {

type::v1::StoreDescriptor StoreAt(uint64_t id, const std::string& address) {
  type::v1::StoreDescriptor store;
  store.set_store_id(id);
  store.set_peer_address(address);
  return store;
}

TEST(NodeOfStore, FurtherStoresBelongToTheNodeOfTheFirst) {
  const type::v1::StoreDescriptor first = StoreAt(1, "a:7770");
  type::v1::StoreDescriptor third = StoreAt(7, "a:7772");
  EXPECT_FALSE(AreSiblings(first, third)) << "two nodes may share a host";
  SetNode("a:7770", 3, &third);
  EXPECT_TRUE(AreSiblings(first, third));
  EXPECT_FALSE(AreSiblings(third, third));
  EXPECT_EQ(NodeOf(third), NodeOf(first));
  EXPECT_EQ(StoreNumberOf(first), 1u);
  EXPECT_EQ(StoreNumberOf(third), 3u);
}

TEST(NodeOfStore, StoresWithoutAddressesAreNoSiblings) {
  EXPECT_FALSE(AreSiblings(StoreAt(1, ""), StoreAt(2, "")));
}

}  // namespace
}  // namespace rasputin::api
