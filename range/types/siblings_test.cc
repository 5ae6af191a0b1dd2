// Tests how a store groups the listed stores into nodes.

#include "range/types/siblings.h"

#include <gtest/gtest.h>

#include "range/testing/listed_nodes.h"

namespace rasputin::range {
namespace {

using consensus::StoreId;

TEST(Siblings, ANodeIsNamedByItsLowestStore) {
  const Siblings siblings(StoreId(4), ListNodes({{1, 4}, {7, 2, 5}, {3}}));
  EXPECT_EQ(siblings.NodeOf(StoreId(7)), StoreId(2));
  EXPECT_EQ(siblings.NodeOf(StoreId(3)), StoreId(3));
  EXPECT_TRUE(siblings.IsLocal(StoreId(1)));
  EXPECT_FALSE(siblings.IsLocal(StoreId(5)));
  EXPECT_FALSE(siblings.IsUnlisted(StoreId(5)));
  EXPECT_TRUE(siblings.IsUnlisted(StoreId(6)));
}

TEST(Siblings, WithoutAListOrAddressesEveryStoreIsANode) {
  auto stores = ListNodes({{1}, {2}});
  for (auto& store : stores) store.clear_peer_address();
  for (const Siblings& siblings : {Siblings(), Siblings(StoreId(1), stores)}) {
    EXPECT_FALSE(siblings.IsLocal(StoreId(2)));
    EXPECT_FALSE(siblings.IsUnlisted(StoreId(2)));
  }
}

}  // namespace
}  // namespace rasputin::range
