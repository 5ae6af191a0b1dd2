// Tests held_reads.h with answers that the test makes up.

#include "range/turn/held_reads.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <vector>

#include "range/testing/replica_bench.h"

namespace rasputin::range {
namespace {

class HeldReadsTest : public ReplicaBench {
 protected:
  // Offers a read of the revision 8 that has found the given one.
  bool Offer(uint64_t revision) {
    storage::v1::KeyspaceRead body;
    body.mutable_changes()->set_from(8);
    body.mutable_changes()->set_wait_us(10'000'000);
    storage::v1::KeyspaceAnswer answer;
    answer.mutable_state()->set_revision(revision);
    ReadAnswer read;
    read.replica = leader;
    read.applied = leader->applied();
    read.pending.request = GetRequest("b");
    read.pending.request.operation = kv::Operation::kKeyspaceChanges;
    read.pending.request.body = body.SerializeAsString();
    read.answer.response.body = answer.SerializeAsString();
    return held.Hold(now, &read);
  }

  HeldReads held;
  Replica* const leader = AddLoneLeader();
};

TEST_F(HeldReadsTest, HoldsAReadWithoutNewsForABoundedTime) {
  EXPECT_FALSE(Offer(8));
  ASSERT_TRUE(Offer(7));
  EXPECT_EQ(held.NextDeadline(), now.boot + kWaitMax);
  EXPECT_TRUE(held.Release(now, outbox.answers()).empty());
  Advance(kWaitMax);
  EXPECT_EQ(held.Release(now, outbox.answers()).size(), 1u);
}

TEST_F(HeldReadsTest, ReleasesAReadWhenAnEntryIsApplied) {
  ASSERT_TRUE(Offer(7));
  leader->Submit(now, SetRequest("b"), outbox.answers());
  Replicate(leader);
  Apply(leader);
  EXPECT_EQ(held.Release(now, outbox.answers()).size(), 1u);
}

TEST_F(HeldReadsTest, RefusesTheReadsOfAReplicaThatLeaves) {
  ASSERT_TRUE(Offer(7));
  held.Forget(leader, outbox.answers());
  EXPECT_EQ(TakeOutcomes(), (std::vector<Outcome>{Outcome::kNotLeader}));
  EXPECT_EQ(held.NextDeadline(), consensus::Instant::max());
}

}  // namespace
}  // namespace rasputin::range
