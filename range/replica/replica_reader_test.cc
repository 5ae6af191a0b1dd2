// Tests replica_reader.h without a Store around it.

#include "range/replica/replica_reader.h"

#include <gtest/gtest.h>

#include <vector>

#include "range/testing/replica_bench.h"

namespace rasputin::range {
namespace {

class ReplicaReaderTest : public ReplicaBench {
 protected:
  std::vector<ReadAnswer> Execute(Replica* replica) {
    std::vector<ReadAnswer> done;
    uint64_t bytes = 0;
    EXPECT_TRUE(replica->reader().ExecuteReads(now, &done, outbox.answers(), &bytes).ok());
    return done;
  }
  // Returns a leader that has committed a write without applying it, and has a later read.
  Replica* ReadBehindAWrite() {
    Replica* leader = AddLoneLeader();
    leader->Submit(now, SetRequest("b"), outbox.answers());
    Replicate(leader);
    leader->reader().Submit(now, GetRequest("b"), outbox.answers());
    return leader;
  }
};

TEST_F(ReplicaReaderTest, WaitsUntilWhatWasCommittedAtItsArrivalIsWritten) {
  Replica* leader = ReadBehindAWrite();
  EXPECT_TRUE(Execute(leader).empty());
  ApplyResults results;
  ASSERT_TRUE(leader->applier().ApplyCommitted(&batch, &results, 1 << 20).value());
  EXPECT_TRUE(Execute(leader).empty());
  ASSERT_TRUE(batch.Commit().ok());
  leader->OnCommitted();
  const std::vector<ReadAnswer> done = Execute(leader);
  ASSERT_EQ(done.size(), 1u);
  EXPECT_TRUE(done[0].by_lease);
  EXPECT_EQ(done[0].applied, leader->applied());
  EXPECT_FALSE(leader->reader().HasReads());
}

TEST_F(ReplicaReaderTest, AReadByLeasePassesALongCommandButNoHalfAppliedEntry) {
  Replica* leader = ReadBehindAWrite();
  leader->state().apply_state.Enter(ApplyState::kSlicingCommand);
  leader->state().half_applied = leader->applied().Next();
  EXPECT_TRUE(Execute(leader).empty());
  leader->state().half_applied = {};
  EXPECT_EQ(Execute(leader).size(), 1u);
}

TEST_F(ReplicaReaderTest, AReadThatCameInALapsePassesALongCommandOnceTheLeaseIsBack) {
  Replica* leader = AddLoneLeader();
  leader->Submit(now, SetRequest("b"), outbox.answers());
  Replicate(leader);
  leader->state().apply_state.Enter(ApplyState::kSlicingCommand);
  Advance(kLease);
  leader->reader().Submit(now, GetRequest("b"), outbox.answers());
  leader->reader().OnReadIndex({1, leader->group().core().commit_index()});
  EXPECT_TRUE(Execute(leader).empty());
  leases.Apply(SupportBy(1));
  const std::vector<ReadAnswer> done = Execute(leader);
  ASSERT_EQ(done.size(), 1u);
  EXPECT_TRUE(done[0].by_lease);
}

TEST_F(ReplicaReaderTest, RefusesAReadThatWaitsBeyondItsDeadline) {
  Replica* leader = ReadBehindAWrite();
  Request hurried = GetRequest("b");
  hurried.deadline = now.boot + kLease / 4;
  leader->reader().Submit(now, hurried, outbox.answers());
  Advance(kLease / 4);
  EXPECT_TRUE(Execute(leader).empty());
  EXPECT_EQ(TakeOutcomes(), (std::vector<Outcome>{Outcome::kDeadlineExceeded}));
  EXPECT_TRUE(leader->reader().HasReads());
}

TEST_F(ReplicaReaderTest, AFollowerRefusesALinearizableRead) {
  AddFollower(Range(5, "a", "m"))->reader().Submit(now, GetRequest("b"), outbox.answers());
  EXPECT_EQ(TakeOutcomes(), (std::vector<Outcome>{Outcome::kNotLeader}));
}

}  // namespace
}  // namespace rasputin::range
