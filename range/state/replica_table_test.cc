// Tests replica_table.h without a Store around it.

#include "range/state/replica_table.h"

#include <gtest/gtest.h>

#include <vector>

#include "range/testing/replica_bench.h"

namespace rasputin::range {
namespace {

class ReplicaTableTest : public ReplicaBench {
 protected:
};

TEST_F(ReplicaTableTest, FindsAReplicaUntilItIsDropped) {
  Replica* replica = AddFollower(Range(5, "a", "m"));
  EXPECT_EQ(replicas.Find(RangeId(5)), replica);
  EXPECT_FALSE(replicas.LeadsAny());
  Drop(5);
  EXPECT_EQ(replicas.Find(RangeId(5)), nullptr);
}

TEST_F(ReplicaTableTest, QueuesAReplicaOnceInTheOrderOfWaking) {
  Replica* left = AddFollower(Range(5, "a", "m"));
  Replica* right = AddFollower(Range(6, "m", "z"));
  for (Replica* replica : {right, left, right}) replicas.Wake(replica);
  EXPECT_EQ(replicas.TakeAwake(), (std::vector<Replica*>{right, left}));
  EXPECT_FALSE(replicas.HasAwake());
}

TEST_F(ReplicaTableTest, DropAnswersCallersAndTellsListeners) {
  Replica* leader = AddLoneLeader();
  leader->Submit(now, SetRequest("b"), outbox.answers());
  replicas.Wake(leader);
  RangeId forgotten;
  replicas.OnDrop([&](Replica* replica) { forgotten = replica->range(); });
  Drop(5);
  EXPECT_EQ(forgotten, RangeId(5));
  EXPECT_FALSE(replicas.HasAwake());
  EXPECT_EQ(TakeOutcomes(), (std::vector<Outcome>{Outcome::kOutcomeUnknown}));
}

TEST_F(ReplicaTableTest, AMismatchNamesTheRoutedRangeAndTheHolderOfTheKey) {
  AddFollower(Range(5, "a", "m"));
  AddFollower(Range(6, "m", "t"));
  AddFollower(Range(7, "t", "z"));
  const Response response = replicas.Mismatch(GetRequest("p"));
  ASSERT_EQ(response.descriptors.size(), 2u);
  EXPECT_EQ(response.descriptors[0].range_id(), 5u);
  EXPECT_EQ(response.descriptors[1].range_id(), 6u);
}

}  // namespace
}  // namespace rasputin::range
