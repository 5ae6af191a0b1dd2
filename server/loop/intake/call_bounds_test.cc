// Tests which calls are refused when there are too many.

#include "server/loop/intake/call_bounds.h"

#include <gtest/gtest.h>

namespace rasputin::server {
namespace {

using Breach = CallBounds::Breach;

constexpr uint64_t kPlenty = 1 << 30;

TEST(CallBounds, RefuseCallsBeyondThem) {
  CallBounds bounds;
  bounds.Set(2, 100, kPlenty);
  EXPECT_EQ(bounds.BreachOf({1000}), std::nullopt) << "the first passes, however large";
  bounds.Enter({60});
  EXPECT_EQ(bounds.BreachOf({40}), std::nullopt);
  EXPECT_EQ(bounds.BreachOf({41}), Breach::kBytes);
  bounds.Enter({0});
  EXPECT_EQ(bounds.BreachOf({0}), Breach::kCalls);
  bounds.Leave({60});
  EXPECT_EQ(bounds.BreachOf({1000}), std::nullopt);
  EXPECT_EQ(bounds.calls(), 1u);
}

TEST(CallBounds, FollowersLeaveHalfOfThemToOtherCalls) {
  const CallBounds::Claim follower = {10, 100};
  CallBounds bounds;
  bounds.Set(8, kPlenty, kPlenty);
  for (int i = 0; i < 4; ++i) {
    ASSERT_EQ(bounds.BreachOf(follower), std::nullopt) << i;
    bounds.Enter(follower);
  }
  EXPECT_EQ(bounds.BreachOf(follower), Breach::kFollowers);
  for (int i = 0; i < 4; ++i) {
    ASSERT_EQ(bounds.BreachOf({10}), std::nullopt) << i;
    bounds.Enter({10});
  }
  EXPECT_EQ(bounds.BreachOf({10}), Breach::kCalls);
  bounds.Leave(follower);
  EXPECT_EQ(bounds.BreachOf(follower), std::nullopt);
}

TEST(CallBounds, OnlyMemoryBoundsTheFollowersOfEtcd) {
  const CallBounds::Claim stream = {10, 90, /*of_etcd=*/true};
  CallBounds bounds;
  bounds.Set(2, 20, 1000);
  for (int i = 0; i < 10; ++i) {
    ASSERT_EQ(bounds.BreachOf(stream), std::nullopt) << i;
    bounds.Enter(stream);
  }
  EXPECT_EQ(bounds.BreachOf(stream), Breach::kWaitingBytes);
  EXPECT_EQ(bounds.BreachOf({10, 90}), Breach::kWaitingBytes);
  EXPECT_EQ(bounds.BreachOf({20}), std::nullopt);
  EXPECT_EQ(bounds.calls(), 10u);
  bounds.Leave(stream);
  EXPECT_EQ(bounds.waiting_bytes(), 900u);
}

TEST(CallBounds, LargeCallsOfEtcdLeaveRoomForSmallOnesAndTheseForOthers) {
  const CallBounds::Claim large = {1 << 20, 0, /*of_etcd=*/true};
  const CallBounds::Claim small = {16 << 10, 0, /*of_etcd=*/true};
  CallBounds bounds;
  bounds.Set(1000, 8 << 20, kPlenty);
  bounds.Enter(small);
  EXPECT_EQ(bounds.BreachOf({32 << 20, 0, /*of_etcd=*/true}), std::nullopt);
  bounds.Leave(small);
  while (!bounds.BreachOf(large).has_value()) bounds.Enter(large);
  EXPECT_EQ(bounds.calls(), 6u);
  while (!bounds.BreachOf(small).has_value()) bounds.Enter(small);
  EXPECT_EQ(bounds.calls(), 6u + 64);
  EXPECT_EQ(bounds.BreachOf({1 << 20}), std::nullopt);
}

}  // namespace
}  // namespace rasputin::server
