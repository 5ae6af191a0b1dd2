// Tests which stores and replicas count for the size threshold.

#include "server/front/autopilot/collection_spreads.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "range/testing/listed_nodes.h"

namespace rasputin::server {
namespace {

// Returns the replicas and stores of a collection with ten ranges.
std::string SpreadOver(const std::vector<type::v1::StoreDescriptor>& stores,
                       const type::v1::CollectionOptions& options = {}) {
  api::Router router;
  router.ReplaceStores(stores);
  type::v1::Collection collection;
  collection.set_id(5);
  collection.set_name("orders");
  *collection.mutable_options() = options;
  router.LearnCollection(collection);
  const range::CollectionSpread spread = FindSpreads({{5, 10}}, router, 3).at(5);
  return absl::StrCat(spread.replicas, " on ", spread.stores);
}

TEST(CollectionSpreads, CountOnlyTheReplicasThatTheNodesAllow) {
  EXPECT_EQ(SpreadOver(range::ListNodes({{1}})), "1 on 1");
  EXPECT_EQ(SpreadOver(range::ListNodes({{1, 2, 3, 4}})), "1 on 4");
  EXPECT_EQ(SpreadOver(range::ListNodes({{1, 2}, {3, 4}, {5, 6}})), "3 on 6");
}

TEST(CollectionSpreads, CountADrainedStoreButNoneThatLeavesOrLacksLabels) {
  std::vector<type::v1::StoreDescriptor> stores = range::ListNodes({{1}, {2}, {3}, {4}, {5}});
  stores[0].set_state(type::v1::STORE_STATE_DRAINING);
  stores[1].set_state(type::v1::STORE_STATE_DECOMMISSIONING);
  EXPECT_EQ(SpreadOver(stores), "3 on 4");
  type::v1::CollectionOptions options;
  options.set_replication_factor(1);
  (*options.mutable_placement()->mutable_required_labels())["disk"] = "fast";
  EXPECT_EQ(SpreadOver(stores, options), "1 on 1");
  for (const int store : {2, 3}) (*stores[store].mutable_locality())["disk"] = "fast";
  EXPECT_EQ(SpreadOver(stores, options), "1 on 2");
}

TEST(CollectionSpreads, LeaveOutSingleRangesButNoUnknownCollection) {
  const auto spreads = FindSpreads({{5, 1}, {6, 40}}, api::Router(), 3);
  ASSERT_EQ(spreads.size(), 1u);
  EXPECT_EQ(spreads.at(6).ranges, 40u);
}

}  // namespace
}  // namespace rasputin::server
