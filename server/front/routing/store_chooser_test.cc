// Tests to which store the next attempt of a call goes.

#include "server/front/routing/store_chooser.h"

#include <cstdint>

#include "gtest/gtest.h"
#include "server/front/routing/testing/routing_bench.h"

namespace rasputin::server {
namespace {

class StoreChooserTest : public testing::Test, protected RoutingBench {
 protected:
  StoreChooserTest() { call_.range = RangeId(kRangeId); }
  uint64_t Choose() {
    route_.next_hop = chooser_.ForRange(now, call_, descriptor, &route_);
    return route_.next_hop.value();
  }

  StoreChooser chooser_{self, &router, &reach, &peers};
  RangeCall call_;
  CallRoute route_;
};

TEST_F(StoreChooserTest, WithoutALeaderTheMembersThatAnswerAlternate) {
  reach.OnSilent(now.boot, StoreId(2));
  EXPECT_EQ(Choose(), 1u);
  EXPECT_EQ(Choose(), 3u);
  EXPECT_EQ(Choose(), 1u);
  EXPECT_EQ(port.requests.at(0).first, 2u) << "the silent member is probed";
}

TEST_F(StoreChooserTest, ASilentLeaderIsReachedThroughAnotherMember) {
  router.LearnLeader(kRangeId, 2);
  EXPECT_EQ(Choose(), 2u);
  chooser_.OnSilence(now, call_, route_);
  EXPECT_EQ(port.requests.at(0).first, 3u) << "the other member is probed at once";
  EXPECT_EQ(Choose(), 3u);
  EXPECT_EQ(route_.destination, StoreId(2));
}

TEST_F(StoreChooserTest, AReadOfAnyReplicaStaysHereUntilItNeedsTheLeader) {
  router.LearnLeader(kRangeId, 2);
  call_.any_replica = true;
  EXPECT_EQ(Choose(), 1u);
  EXPECT_TRUE(route_.at_follower);
  route_.needs_leader = true;
  EXPECT_EQ(Choose(), 2u);
  EXPECT_FALSE(route_.at_follower);
}

TEST_F(StoreChooserTest, AStatusRequestIsNeverRelayed) {
  reach.OnSilent(now.boot, StoreId(2));
  call_.store = StoreId(2);
  call_.kind = ForwardKind::kTransferLease;
  EXPECT_EQ(chooser_.ForStoreRequest(now, call_), StoreId(3));
  call_.kind = ForwardKind::kStoreStatus;
  EXPECT_EQ(chooser_.ForStoreRequest(now, call_), StoreId(2));
}

}  // namespace
}  // namespace rasputin::server
