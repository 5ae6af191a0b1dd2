// Tests tombstones.h without a Store around it.

#include "range/lifecycle/tombstones.h"

#include <gtest/gtest.h>

#include "range/testing/replica_bench.h"

namespace rasputin::range {
namespace {

class TombstonesTest : public ReplicaBench {
 protected:
  Tombstones tombstones{ports.engine, &batch, log.get()};
};

TEST_F(TombstonesTest, DeletesRowsAndLogAndCoversIdsUpToTheRemovedOne) {
  Persist(Range(5, "a", "m"));
  ASSERT_TRUE(tombstones.DeleteState(Range(5, "a", "m"), ReplicaId(4), std::nullopt).ok());
  EXPECT_TRUE(tombstones.Covers(RangeId(5), ReplicaId(4)));
  EXPECT_FALSE(tombstones.Covers(RangeId(5), ReplicaId(5)));
  EXPECT_FALSE(HasLog(5));
  engine.Crash();
  EXPECT_TRUE(kv::ListDescriptors(engine)->empty());
  EXPECT_EQ(kv::ListTombstones(engine)->size(), 1u);
}

TEST_F(TombstonesTest, ChangesNothingOnAFullDisk) {
  Persist(Range(5, "a", "m"));
  engine.FailWrites(absl::ResourceExhaustedError("full"));
  EXPECT_TRUE(absl::IsResourceExhausted(
      tombstones.DeleteState(Range(5, "a", "m"), ReplicaId(1), std::nullopt)));
  EXPECT_FALSE(tombstones.Covers(RangeId(5), ReplicaId(1)));
  EXPECT_TRUE(HasLog(5));
}

}  // namespace
}  // namespace rasputin::range
