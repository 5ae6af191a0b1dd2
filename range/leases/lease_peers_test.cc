// Tests lease_peers.h without a Store around it.

#include "range/leases/lease_peers.h"

#include <gtest/gtest.h>

#include <vector>

#include "range/testing/replica_bench.h"

namespace rasputin::range {
namespace {

class LeasePeersTest : public ReplicaBench {
 protected:
  LeasePeers peers{&replicas};
};

TEST_F(LeasePeersTest, ReportsTheOtherStoresOnlyWhenTheyChange) {
  AddFollower(Range(5, "a", "m"));
  peers.Update();
  EXPECT_EQ(peers.TakeIfChanged(), (std::vector<StoreId>{StoreId(2), StoreId(3)}));
  AddFollower(Range(6, "m", "z", {1, 2}));
  peers.Update();
  EXPECT_FALSE(peers.TakeIfChanged().has_value());
  Drop(5);
  peers.Update();
  EXPECT_EQ(peers.TakeIfChanged(), std::vector<StoreId>{StoreId(2)});
}

TEST_F(LeasePeersTest, AsksTwoWitnessesWhileItSharesNoRangeWithAnotherNode) {
  peers.SetRemoteStores({StoreId(3), StoreId(4), StoreId(5)});
  EXPECT_FALSE(peers.TakeIfChanged().has_value()) << "it has nothing to lose";
  AddFollower(Range(5, "a", "m", {1, 2}));
  peers.Update();
  EXPECT_EQ(peers.TakeIfChanged(), (std::vector<StoreId>{StoreId(2), StoreId(3), StoreId(4)}));
  EXPECT_EQ(peers.stores(), std::vector<StoreId>{StoreId(2)});
  AddFollower(Range(6, "m", "z", {1, 5}));
  peers.Update();
  EXPECT_EQ(peers.TakeIfChanged(), (std::vector<StoreId>{StoreId(2), StoreId(5)}));
}

TEST_F(LeasePeersTest, SharesRangesOnlyWithOtherMembers) {
  AddFollower(Range(5, "a", "m"));
  EXPECT_TRUE(peers.SharesRangeWith(StoreId(2)));
  EXPECT_FALSE(peers.SharesRangeWith(StoreId(1)));
  EXPECT_FALSE(peers.SharesRangeWith(StoreId(4)));
}

}  // namespace
}  // namespace rasputin::range
