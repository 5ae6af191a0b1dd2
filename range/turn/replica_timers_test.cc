// Tests replica_timers.h without a Store around it.

#include "range/turn/replica_timers.h"

#include <gtest/gtest.h>

#include "range/testing/replica_bench.h"
#include "range/types/descriptor.h"

namespace rasputin::range {
namespace {

class ReplicaTimersTest : public ReplicaBench {
 protected:
  // Adds a follower without a leader, whose election timer runs.
  Replica* AddLeaderless(const RangeDescriptor& descriptor) {
    Replica* replica = AddFollower(descriptor);
    Replicate(replica);
    timers.Reschedule(replica);
    return replica;
  }

  ReplicaTimers timers{&options, &replicas};
};

TEST_F(ReplicaTimersTest, WakesAReplicaAtItsDeadline) {
  const Replica* replica = AddLeaderless(Range(5, "a", "m"));
  timers.WakeDue(now);
  EXPECT_FALSE(replica->awake);
  Advance(timers.NextDeadline() - now.boot);
  timers.WakeDue(now);
  EXPECT_TRUE(replica->awake);
}

TEST_F(ReplicaTimersTest, PostponesCampaignsBeyondTheLimitExceptForTheMetaRange) {
  options.campaigns_max = 0;
  Replica* meta = AddLeaderless(Range(kMetaRangeId, "a", "m"));
  Replica* other = AddLeaderless(Range(6, "m", "z"));
  Advance(kLease);
  leases.Apply(SupportBy(1));
  timers.LimitCampaign(now, meta);
  timers.LimitCampaign(now, other);
  EXPECT_TRUE(meta->group().core().IsDueToCampaign(now));
  EXPECT_FALSE(other->group().core().IsDueToCampaign(now));
}

TEST_F(ReplicaTimersTest, ResumesTheOldestPostponedCampaignAsSoonAsAPlaceIsFree) {
  options.campaigns_max = 0;
  Replica* later = AddLeaderless(Range(5, "a", "m"));
  Replica* oldest = AddLeaderless(Range(6, "m", "z"));
  Advance(kLease);
  leases.Apply(SupportBy(1));
  timers.WakeDue(now);
  timers.LimitCampaign(now, oldest);
  timers.LimitCampaign(now, later);
  EXPECT_GT(timers.NextDeadline(), now.boot);
  options.campaigns_max = 1;
  EXPECT_LE(timers.NextDeadline(), now.boot);
  timers.WakeDue(now);
  EXPECT_TRUE(oldest->group().core().IsDueToCampaign(now));
  EXPECT_FALSE(later->group().core().IsDueToCampaign(now));
}

// [H-30]
TEST_F(ReplicaTimersTest, ARangeLeavesTheHopelessLaneWhenItsQuorumIsInContact) {
  options.campaigns_max = 8;
  Replica* first = AddLeaderless(Range(5, "a", "g", {1, 4, 5}));
  Replica* dead = AddLeaderless(Range(6, "g", "m", {1, 4, 5}));
  Replica* revived = AddLeaderless(Range(7, "m", "z"));
  Advance(kLease);
  leases.Apply(SupportBy(1));
  for (Replica* replica : {first, dead, revived}) timers.LimitCampaign(now, replica);
  first->group().core().Tick(now);
  EXPECT_FALSE(revived->group().core().IsDueToCampaign(now));
  leases.Apply(SupportBy(2));
  timers.OnContactGained();
  timers.WakeDue(now);
  EXPECT_TRUE(revived->group().core().IsDueToCampaign(now));
  EXPECT_FALSE(dead->group().core().IsDueToCampaign(now));
}

}  // namespace
}  // namespace rasputin::range
