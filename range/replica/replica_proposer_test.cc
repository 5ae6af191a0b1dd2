// Tests replica_proposer.h without a Store around it.

#include "range/replica/replica_proposer.h"

#include <gtest/gtest.h>

#include <optional>
#include <vector>

#include "range/testing/replica_bench.h"

namespace rasputin::range {
namespace {

class ReplicaProposerTest : public ReplicaBench {
 protected:
  std::optional<Response> Propose(Replica* replica, const Request& request) {
    return replica->proposer().Propose(now, request, now.boot, now.boot, outbox.answers());
  }
};

TEST_F(ReplicaProposerTest, VersionsRiseWhileTheClockStands) {
  Replica* leader = AddLoneLeader();
  ASSERT_FALSE(Propose(leader, SetRequest("b")).has_value());
  const uint64_t first = leader->state().highest_version;
  ASSERT_FALSE(Propose(leader, SetRequest("b")).has_value());
  EXPECT_GT(leader->state().highest_version, first);
  EXPECT_LT(leader->scope().floor, first);
  EXPECT_TRUE(TakeOutcomes().empty());
}

TEST_F(ReplicaProposerTest, AFollowerLogsNothing) {
  Replica* follower = AddFollower(Range(5, "a", "m"));
  EXPECT_EQ(Propose(follower, SetRequest("b")).value().outcome, Outcome::kNotLeader);
  EXPECT_EQ(follower->group().core().last_index().value(), kFirstIndex);
}

TEST_F(ReplicaProposerTest, LogsNoSplitThatDoesNotParse) {
  Replica* leader = AddLoneLeader();
  Request split = SetRequest("b");
  split.operation = kv::Operation::kSplit;
  split.body = "\xff";
  EXPECT_EQ(Propose(leader, split).value().outcome, Outcome::kInvalidArgument);
  EXPECT_EQ(leader->group().core().last_index(), leader->applied());
}

TEST_F(ReplicaProposerTest, OneCloseServesAllReadsThatWaitForIt) {
  Replica* leader = AddLoneLeader();
  const uint64_t version = versions.Now();
  EXPECT_FALSE(leader->proposer().CloseAt(now, version, outbox.answers()).has_value());
  EXPECT_FALSE(leader->proposer().CloseAt(now, version, outbox.answers()).has_value());
  EXPECT_EQ(leader->group().core().last_index(), leader->applied().Next());
  Replicate(leader);
  Apply(leader);
  EXPECT_GE(leader->scope().floor, version);
}

TEST_F(ReplicaProposerTest, RefusesASecondChangeOfMembers) {
  ReplicaProposer& proposer = AddLoneLeader()->proposer();
  ReplicaChange change;
  change.store = StoreId(2);
  ASSERT_TRUE(proposer.ChangeMembers(now, change, this, outbox.answers()).ok());
  change.store = StoreId(3);
  EXPECT_TRUE(absl::IsUnavailable(proposer.ChangeMembers(now, change, this, outbox.answers())));
}

}  // namespace
}  // namespace rasputin::range
