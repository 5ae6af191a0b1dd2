// Tests when a colocation request is active, when it expires, and its cooldown.

#include "server/front/autopilot/colocation_requests.h"

#include <string>
#include <vector>

#include "gtest/gtest.h"

namespace rasputin::server {
namespace {

using consensus::Instant;
using std::chrono::minutes;
using std::chrono::seconds;

type::v1::RangeDescriptor Range(uint64_t id, const std::string& start, const std::string& end) {
  type::v1::RangeDescriptor range;
  range.set_range_id(id);
  range.set_start_key(start);
  range.set_end_key(end);
  return range;
}

struct ColocationRequestsTest : testing::Test {
  bool AddOrRenew() { return requests.AddOrRenew(now, left, right, 70, "both are small"); }

  ColocationRequests requests;
  Instant now{seconds(1000)};
  type::v1::RangeDescriptor left = Range(7, "a", "m");
  type::v1::RangeDescriptor right = Range(8, "m", "z");
};

TEST_F(ColocationRequestsTest, IsAddedOnceAndIsReportedWithItsAge) {
  EXPECT_TRUE(AddOrRenew());
  now += seconds(3);
  EXPECT_FALSE(AddOrRenew());
  const auto list = requests.List(now);
  ASSERT_EQ(list.size(), 1u);
  EXPECT_EQ(list[0].left_range_id(), 7u);
  EXPECT_EQ(list[0].right_range_id(), 8u);
  EXPECT_EQ(list[0].standing_ms(), 3000u);
  EXPECT_EQ(list[0].reason(), "both are small");
}

TEST_F(ColocationRequestsTest, KeepsTheAgeOfTheRightRangeThroughAChangeOfItsLeader) {
  AddOrRenew();
  now += seconds(20);
  requests.AddOrRenew(now, left, right, /*right_age_seconds=*/1, "");
  EXPECT_EQ(requests.RightAgeSeconds(now, 7), 90u);
}

TEST_F(ColocationRequestsTest, IsActiveOnlyForTheBoundsThatItWasMadeFor) {
  AddOrRenew();
  EXPECT_TRUE(requests.IsActive(now, left, right));
  EXPECT_FALSE(requests.IsActive(now, left, Range(9, "m", "z")));
  EXPECT_FALSE(requests.IsActive(now, left, Range(8, "m", "t"))) << "the right range has split";
  EXPECT_FALSE(requests.IsActive(now, Range(7, "a", "k"), Range(8, "m", "z")));
  right = Range(8, "m", "t");
  EXPECT_TRUE(AddOrRenew()) << "it begins anew";
  requests.Drop(7);
  EXPECT_FALSE(requests.IsActive(now, left, right));
  EXPECT_TRUE(requests.List(now).empty());
}

TEST_F(ColocationRequestsTest, ExpiresUnlessItIsRenewed) {
  AddOrRenew();
  now += ColocationRequests::kRenewalTimeout;
  EXPECT_FALSE(requests.IsActive(now, left, right));
  EXPECT_TRUE(requests.List(now).empty());
  EXPECT_TRUE(requests.TakeDue(now).empty());
  EXPECT_TRUE(AddOrRenew()) << "it does not rest";
}

TEST_F(ColocationRequestsTest, IsLookedAtAgainEveryFewSeconds) {
  AddOrRenew();
  EXPECT_TRUE(requests.TakeDue(now + seconds(4)).empty());
  EXPECT_EQ(requests.TakeDue(now + seconds(5)), std::vector<uint64_t>{7});
  EXPECT_TRUE(requests.TakeDue(now + seconds(6)).empty());
}

TEST_F(ColocationRequestsTest, ExpiresAfterTenMinutesAndCoolsDown) {
  AddOrRenew();
  const Instant began = now;
  for (; now < began + ColocationRequests::kLifetimeMax; now += minutes(1))
    EXPECT_EQ(AddOrRenew(), false);
  EXPECT_TRUE(requests.TakeDue(now).empty());
  EXPECT_TRUE(requests.List(now).empty());
  EXPECT_FALSE(requests.HasRoom(now, 7));
  EXPECT_FALSE(AddOrRenew());
  now += ColocationRequests::kCooldown;
  EXPECT_TRUE(requests.HasRoom(now, 7));
  EXPECT_TRUE(AddOrRenew());
}

TEST_F(ColocationRequestsTest, DoesNotAgeDuringItsCopy) {
  AddOrRenew();
  left.add_replicas()->set_store_id(3);
  right.add_replicas()->set_store_id(3);
  right.mutable_replicas(0)->set_role(type::v1::REPLICA_ROLE_LEARNER);
  const auto follow_for = [this](int count) {
    for (int i = 0; i < count; ++i) requests.FollowCopy(now += minutes(1), left, right);
    return requests.IsActive(now, left, right);
  };
  EXPECT_TRUE(follow_for(60));
  right.mutable_replicas(0)->set_store_id(4);
  EXPECT_FALSE(follow_for(2)) << "this copy goes elsewhere";
}

TEST_F(ColocationRequestsTest, AreLimitedInNumber) {
  for (uint64_t id = 100; id < 100 + ColocationRequests::kMax; ++id) {
    EXPECT_TRUE(requests.AddOrRenew(now, Range(id, "a", "m"), right, 0, ""));
  }
  EXPECT_FALSE(requests.HasRoom(now, 7));
  EXPECT_FALSE(AddOrRenew());
  EXPECT_EQ(requests.List(now).size(), ColocationRequests::kMax);
  EXPECT_TRUE(requests.HasRoom(now, 100));
}

}  // namespace
}  // namespace rasputin::server
