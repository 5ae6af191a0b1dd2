// Tests absorbed_ranges.h without a Store around it.

#include "range/lifecycle/absorbed_ranges.h"

#include <gtest/gtest.h>

#include <set>

#include "kv/range_state/range_rows.h"
#include "range/testing/replica_bench.h"

namespace rasputin::range {
namespace {

using consensus::ProbeRequest;
using consensus::Removed;
using storage::v1::SnapshotHeader;

class AbsorbedRangesTest : public ReplicaBench {
 protected:
  AbsorbedRanges absorbed{ports.engine, log.get(), &replicas, &outbox};
};

TEST_F(AbsorbedRangesTest, ARecordTakesEffectWhenTheReplicaIsGone) {
  AddFollower(Range(6, "m", "z"));
  absorbed.Remember(MergeRecord());
  EXPECT_FALSE(absorbed.TellIfAbsorbed(From(2, 6, ProbeRequest{})));
  Drop(6);
  EXPECT_TRUE(absorbed.TellIfAbsorbed(From(2, 6, ProbeRequest{})));
  EXPECT_EQ(TakeOnly<Removed>().absorbed, MergeRecord().SerializeAsString());
}

TEST_F(AbsorbedRangesTest, KeepsARetiredLogUntilTheMergeIsFlushed) {
  Persist(Range(6, "m", "z"));
  kv::WriteAbsorbed(6, MergeRecord().SerializeAsString(), &batch);
  ASSERT_TRUE(batch.Commit().ok());
  absorbed.RetireLog(RangeId(6));
  ASSERT_TRUE(absorbed.RemoveRetiredLogs().ok());
  EXPECT_TRUE(HasLog(6));
  FlushEngine();
  ASSERT_TRUE(absorbed.RemoveRetiredLogs().ok());
  EXPECT_FALSE(HasLog(6));
}

TEST_F(AbsorbedRangesTest, OnlyAnOlderRangeToTheLeftNeedsALeftover) {
  AddFollower(Range(6, "m", "t"));
  AddFollower(Range(7, "t", "z"));
  EXPECT_FALSE(absorbed.IsStillNeeded(MergeRecord()));
  AddFollower(Range(5, "a", "m"));
  EXPECT_TRUE(absorbed.IsStillNeeded(MergeRecord()));
}

TEST_F(AbsorbedRangesTest, ASnapshotSupersedesOnlyReplicasKnownToBeAbsorbed) {
  AddFollower(Range(6, "m", "z"));
  SnapshotHeader header;
  *header.mutable_range() = MergedRange();
  EXPECT_FALSE(absorbed.SupersededBy(header).has_value());
  absorbed.NoteLeftover(RangeId(6), MergeRecord());
  EXPECT_EQ(absorbed.SupersededBy(header).value().replicas, std::set<RangeId>{RangeId(6)});
}

TEST_F(AbsorbedRangesTest, RecognisesASnapshotFromBeforeTheMerge) {
  absorbed.Remember(MergeRecord());
  EXPECT_TRUE(absorbed.IsFromBeforeAMerge(Range(5, "a", "m")));
  EXPECT_FALSE(absorbed.IsFromBeforeAMerge(MergedRange()));
}

}  // namespace
}  // namespace rasputin::range
