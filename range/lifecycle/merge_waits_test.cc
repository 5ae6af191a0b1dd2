// Tests merge_waits.h without a Store around it.

#include "range/lifecycle/merge_waits.h"

#include <gtest/gtest.h>

#include "absl/strings/cord.h"
#include "range/testing/replica_bench.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::range {
namespace {

using consensus::Index;

class MergeWaitsTest : public ReplicaBench {
 protected:
  // Makes range 5 wait to absorb range 6, whose freeze is at index 2.
  void SetUp() override {
    RangeDescriptor noted = Range(5, "a", "m", {1});
    noted.mutable_merge()->set_right_range_id(6);
    noted.mutable_merge()->set_right_generation(1);
    left = AddLeader(noted);
    storage::v1::MergeRanges merge;
    storage::v1::FreezeResult* frozen = merge.mutable_frozen();
    *frozen->mutable_right() = Range(6, "m", "z", {1}, 2);
    frozen->mutable_right()->mutable_frozen_by()->set_left_range_id(5);
    frozen->set_term(1);
    frozen->set_index(2);
    Request request = SetRequest("a");
    request.operation = kv::Operation::kMerge;
    request.body = absl::Cord(merge.SerializeAsString());
    left->Submit(now, request, outbox.answers());
    Replicate(left);
    Apply(left);
    ASSERT_TRUE(left->applier().awaited() != nullptr);
  }

  MergeWaits merge_waits{&replicas};
  Replica* left = nullptr;
};

TEST_F(MergeWaitsTest, WakesTheLeftRangeOnlyForProgressOfTheRightOne) {
  merge_waits.Await(now, *left);
  merge_waits.OnProgress(RangeId(7));
  EXPECT_FALSE(replicas.HasAwake());
  merge_waits.OnProgress(RangeId(6));
  EXPECT_TRUE(left->awake);
}

TEST_F(MergeWaitsTest, TellsTheRightReplicaThatItsFreezeIsCommitted) {
  Replica* right = AddFollower(Range(6, "m", "z"));
  right->group().core().Step(now, From(2, 6, AppendOfOneEntry()));
  Replicate(right);
  EXPECT_EQ(right->group().core().commit_index(), Index(1));
  merge_waits.Await(now, *left);
  EXPECT_EQ(right->group().core().commit_index(), Index(2));
  EXPECT_TRUE(right->awake);
}

}  // namespace
}  // namespace rasputin::range
