// Tests replica_reports.h without a Store around it.

#include "range/review/replica_reports.h"

#include <gtest/gtest.h>

#include "range/testing/replica_bench.h"

namespace rasputin::range {
namespace {

using consensus::Index;

class ReplicaReportsTest : public ReplicaBench {
 protected:
};

TEST_F(ReplicaReportsTest, ALeaderCountsAsServingOnlyWhileItsLeaseLasts) {
  const Replica* leader = AddLoneLeader();
  AddFollower(Range(6, "m", "z"));
  EXPECT_EQ(CountsOf(replicas, now).replicas, 2u);
  EXPECT_EQ(ListLedRanges(replicas, now).size(), 1u);
  EXPECT_EQ(StatusOf(*leader, now).lease_left, kLease);
  Advance(kLease);
  EXPECT_EQ(CountsOf(replicas, now).serving, 0u);
  EXPECT_TRUE(ListLedRanges(replicas, now).empty());
}

TEST_F(ReplicaReportsTest, TheCensusListsEachReplicaAsLedOrNot) {
  const uint64_t led = AddLoneLeader()->range().value();
  AddFollower(Range(6, "m", "z"));
  Census census = CensusOf(replicas, now);
  EXPECT_EQ(census.led_range_ids, std::vector<uint64_t>{led});
  EXPECT_EQ(census.other_range_ids, std::vector<uint64_t>{6});
  EXPECT_EQ(census.collections.begin()->second.ranges, 1u);
  Advance(kLease);
  census = CensusOf(replicas, now);
  EXPECT_EQ(census.other_range_ids, (std::vector<uint64_t>{led, 6}));
  EXPECT_TRUE(census.collections.empty());
}

TEST_F(ReplicaReportsTest, DescribesAReplicaThatHasNotStarted) {
  const ReplicaStatus status = StatusOf(*replicas.Add(Range(5, "a", "m"), {7, 1, 0}), now);
  EXPECT_EQ(status.applied, Index(7));
  EXPECT_FALSE(status.serving);
}

}  // namespace
}  // namespace rasputin::range
