// Tests removals.h without a Store around it.

#include "range/lifecycle/removals.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <string>
#include <vector>

#include "range/testing/lifecycle_bench.h"

namespace rasputin::range {
namespace {

using consensus::Removed;

class RemovalsTest : public LifecycleBench {
 protected:
  size_t RemoveDue() {
    std::vector<RangeId> removed;
    EXPECT_TRUE(removals.Run(now, &removed).ok());
    return removed.size();
  }
};

TEST_F(RemovalsTest, OnlyANoticeWithANewerGenerationRemovesAReplica) {
  AddFollower(Range(5, "a", "m"));
  removals.OnNotice(now, From(2, 5, Removed{Generation(1)}));
  EXPECT_EQ(RemoveDue(), 0u);
  removals.OnNotice(now, From(2, 5, Removed{Generation(2)}));
  EXPECT_EQ(RemoveDue(), 1u);
  EXPECT_TRUE(tombstones.Covers(RangeId(5), ReplicaId(1)));
  EXPECT_EQ(observed, (std::vector<std::string>{"removed 5"}));
}

TEST_F(RemovalsTest, ALeaderAbdicatesALeaseBeforeItGoes) {
  removals.Schedule(now, AddLoneLeader()->descriptor(), ReplicaId(1));
  EXPECT_EQ(RemoveDue(), 0u);
  EXPECT_FALSE(replicas.LeadsAny());
  Advance(kLease);
  EXPECT_EQ(removals.NextDeadline(), now.boot);
  EXPECT_EQ(RemoveDue(), 1u);
}

TEST_F(RemovalsTest, WaitsForALargeFlushOutsideOfTheTurnButNotForEver) {
  kv::EngineBatch rows;
  rows.Put("z", std::string(8 << 20, 'v'));
  ASSERT_TRUE(engine.Write(rows).ok());
  removals.Schedule(now, AddFollower(Range(5, "a", "m"))->descriptor(), ReplicaId(1));
  EXPECT_EQ(RemoveDue(), 0u);
  Advance(kLease);
  EXPECT_EQ(RemoveDue(), 0u);
  Advance(4 * kLease);
  EXPECT_EQ(RemoveDue(), 1u);
}

TEST_F(RemovalsTest, RetriesAfterAFullDisk) {
  removals.Schedule(now, AddFollower(Range(5, "a", "m"))->descriptor(), ReplicaId(1));
  engine.FailWrites(absl::ResourceExhaustedError("full"));
  EXPECT_EQ(RemoveDue(), 0u);
  engine.FailWrites(absl::OkStatus());
  Advance(kLease);
  EXPECT_EQ(RemoveDue(), 1u);
}

TEST_F(RemovalsTest, AMergeCancelsTheRemovalThatWouldDeleteItsKeys) {
  removals.Schedule(now, AddFollower(Range(6, "m", "z"))->descriptor(), ReplicaId(1));
  EXPECT_TRUE(removals.WillDeleteKeysOf(MergedRange()));
  removals.DropAbsorbed(MergeRecord(), MergedRange());
  EXPECT_EQ(RemoveDue(), 0u);
  EXPECT_TRUE(absorbed.Find(RangeId(6)).has_value());
}

}  // namespace
}  // namespace rasputin::range
