// Tests lease_handover.h without a Store around it.

#include "range/leases/lease_handover.h"

#include <gtest/gtest.h>

#include "range/testing/replica_bench.h"

namespace rasputin::range {
namespace {

class LeaseHandoverTest : public ReplicaBench {
 protected:
  LeaseHandover handover{options.lease_duration, &leases, &replicas};
};

TEST_F(LeaseHandoverTest, HandsOverOnlyToAVoterThatSupportsTheLeader) {
  EXPECT_TRUE(absl::IsNotFound(handover.TransferLease(now, RangeId(5), StoreId(2))));
  leases.Apply(SupportBy(2));
  AddLeader(Range(5, "a", "m"));
  EXPECT_TRUE(absl::IsFailedPrecondition(handover.TransferLease(now, RangeId(5), StoreId(3))));
  EXPECT_TRUE(absl::IsFailedPrecondition(handover.TransferLease(now, RangeId(5), StoreId(4))));
  ASSERT_TRUE(handover.TransferLease(now, RangeId(5), StoreId(2)).ok());
  EXPECT_TRUE(replicas.HasAwake());
}

TEST_F(LeaseHandoverTest, ALoneLeaderOutlastsTheFirstStepOfAShutdown) {
  Replica* replica = AddLoneLeader();
  Replicate(replica);
  Apply(replica);
  handover.BeginShutdown(now);
  Advance(kLease);
  handover.AbdicateIfDue(now);
  EXPECT_TRUE(replicas.LeadsAny());
  EXPECT_FALSE(handover.IsUnderWay());
  handover.Close();
  EXPECT_TRUE(handover.IsUnderWay());
  handover.AbdicateIfDue(now);
  EXPECT_FALSE(replicas.LeadsAny());
}

TEST_F(LeaseHandoverTest, ALeaderAbdicatesWhenItsHandoverTakesAWholeLease) {
  leases.Apply(SupportBy(2));
  AddLeader(Range(5, "a", "m"));
  handover.BeginShutdown(now);
  handover.AbdicateIfDue(now);
  EXPECT_TRUE(replicas.LeadsAny());
  Advance(kLease);
  EXPECT_EQ(handover.NextDeadline(), now.boot);
  handover.AbdicateIfDue(now);
  EXPECT_FALSE(replicas.LeadsAny());
}

}  // namespace
}  // namespace rasputin::range
