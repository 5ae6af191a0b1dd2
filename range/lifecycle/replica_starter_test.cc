// Tests replica_starter.h without a Store around it.

#include "range/lifecycle/replica_starter.h"

#include <gtest/gtest.h>

#include "range/testing/lifecycle_bench.h"

namespace rasputin::range {
namespace {

using consensus::Term;

class ReplicaStarterTest : public LifecycleBench {
 protected:
  SplitEffect OwnSplit() const {
    return {Range(5, "a", "m"), Range(6, "m", "z"), ReplicaId(1), 0, /*proposed_here=*/true};
  }
};

TEST_F(ReplicaStarterTest, AChildStartsOnlyWhenItsCreationIsDurable) {
  EXPECT_FALSE(starter.CreateChild(now, OwnSplit()).value());
  EXPECT_FALSE(starter.StartNext(now, log->durable(), RangeId()).has_value());
  EXPECT_TRUE(starter.IsPending(RangeId(6)));
  EXPECT_EQ(starter.StartNext(now, SyncLog(), RangeId()), RangeId(6));
  EXPECT_TRUE(replicas.Leads(RangeId(6)));
}

TEST_F(ReplicaStarterTest, AReplayedChildKeepsItsHardStateAndDoesNotLead) {
  Persist(Range(6, "m", "z"));
  starter.OrphanState(RangeId(6)).term = Term(4);
  ASSERT_TRUE(starter.CreateChild(now, OwnSplit()).value());
  EXPECT_EQ(replicas.Find(RangeId(6))->group().core().term(), Term(4));
  EXPECT_FALSE(replicas.LeadsAny());
}

TEST_F(ReplicaStarterTest, ADroppedChildNeverStarts) {
  ASSERT_TRUE(starter.CreateChild(now, OwnSplit()).ok());
  Drop(6);
  EXPECT_FALSE(starter.StartNext(now, SyncLog(), RangeId()).has_value());
}

}  // namespace
}  // namespace rasputin::range
