// Tests replica_applier.h without a Store around it.

#include "range/replica/replica_applier.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "kv/format/command.h"
#include "range/changes/change_server.h"
#include "range/replica/integrity_book.h"
#include "range/testing/replica_bench.h"
#include "rasputin/storage/v1/repair.pb.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::range {
namespace {

class ReplicaApplierTest : public ReplicaBench {
 protected:
  ReplicaApplierTest() { replicas.context().changes = &changes; }

  // Commits a command at a lone leader, without the proposer's checks.
  void Commit(Replica* leader, kv::Operation operation, const std::string& body) {
    kv::Command command;
    command.generation = leader->descriptor().generation();
    command.version = ++version;
    command.operation = operation;
    command.body = body;
    CommitPayload(leader, kv::EncodeCommand(command));
  }
  void CommitPayload(Replica* leader, absl::Cord payload) {
    leader->group().core().Propose(now, std::move(payload), consensus::Announce::kAtOnce);
    Replicate(leader);
  }
  void CommitSet(Replica* leader) {
    Commit(leader, kv::Operation::kSet, std::string(SetRequest("b").body));
  }
  bool Fill(Replica* replica, uint64_t bytes_max = 1 << 20) {
    return replica->applier().ApplyCommitted(&batch, &results, bytes_max).value();
  }

  ChangeServer changes{ChangeOptions(), &engine, [](Completion*, Response) {}};
  ApplyResults results;
  uint64_t version = 0;
};

TEST_F(ReplicaApplierTest, AFullBatchTakesOneEntryAndLeavesTheRest) {
  Replica* leader = AddLoneLeader();
  CommitSet(leader);
  CommitSet(leader);
  ASSERT_TRUE(Fill(leader, /*bytes_max=*/1));
  EXPECT_EQ(leader->applied().value(), 3u);
  EXPECT_TRUE(leader->applier().Is(ApplyState::kReady));
  EXPECT_TRUE(leader->applier().HasApplicable());
  EXPECT_FALSE(leader->state().IsWritten());
}

TEST_F(ReplicaApplierTest, HaltsBeforeAnEntryThatCannotBeDecoded) {
  Replica* leader = AddLoneLeader();
  CommitSet(leader);
  CommitPayload(leader, absl::Cord("\xff"));
  CommitSet(leader);
  Apply(leader);
  ASSERT_TRUE(leader->applier().Is(ApplyState::kHalted));
  EXPECT_EQ(leader->halt()->index.value(), 4u);
  EXPECT_EQ(kv::ReadAppliedState(5, engine)->value().index, 3u);
  EXPECT_FALSE(Fill(leader));
}

TEST_F(ReplicaApplierTest, AHashEndsTheBatchUntilItsViewIsTaken) {
  Replica* leader = AddLoneLeader();
  Commit(leader, kv::Operation::kHash, "");
  CommitSet(leader);
  ASSERT_TRUE(Fill(leader));
  EXPECT_TRUE(leader->applier().Is(ApplyState::kAwaitsView));
  EXPECT_FALSE(Fill(leader));
  EXPECT_EQ(leader->applied().value(), 3u);
  ASSERT_TRUE(batch.Commit().ok());
  leader->OnCommitted();
  EXPECT_NE(replicas.context().integrity->due_slices.at(RangeId(5)).view, nullptr);
  EXPECT_TRUE(Fill(leader));
}

TEST_F(ReplicaApplierTest, AMergeAwaitsItsNeighbourAndAbsorbsItEvenBeforeAView) {
  RangeDescriptor noted = Range(5, "a", "m", {1});
  noted.mutable_merge()->set_right_range_id(6);
  noted.mutable_merge()->set_right_generation(1);
  storage::v1::MergeRanges merge;
  RangeDescriptor* frozen = merge.mutable_frozen()->mutable_right();
  *frozen = Range(6, "m", "z", {1}, 2);
  frozen->mutable_frozen_by()->set_left_range_id(5);
  merge.mutable_frozen()->set_term(1);
  merge.mutable_frozen()->set_index(2);
  Replica* left = AddLeader(noted);
  Commit(left, kv::Operation::kMerge, merge.SerializeAsString());
  EXPECT_FALSE(Fill(left));
  ASSERT_NE(left->applier().awaited(), nullptr);
  EXPECT_EQ(left->applier().awaited()->right, RangeId(6));

  Replica* right = AddLeader(*frozen);
  Commit(right, kv::Operation::kHash, "");
  ASSERT_TRUE(Fill(right));
  ASSERT_TRUE(Fill(left));
  EXPECT_EQ(left->applier().awaited(), nullptr);
  EXPECT_EQ(left->descriptor().end_key(), frozen->end_key());
  EXPECT_TRUE(right->applier().Is(ApplyState::kAbsorbed));
  EXPECT_TRUE(replicas.context().integrity->due_slices.empty());
}

}  // namespace
}  // namespace rasputin::range
