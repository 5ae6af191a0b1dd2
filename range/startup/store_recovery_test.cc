// Tests store_recovery.h without a Store around it.

#include "range/startup/store_recovery.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "range/testing/lifecycle_bench.h"

namespace rasputin::range {
namespace {

using consensus::Index;
using consensus::Term;

class StoreRecoveryTest : public LifecycleBench {
 protected:
  StoreRecovery recovery{ports.engine, &batch,    log.get(), ports.observer, &replicas,
                         &tombstones,  &absorbed, &starter,  &removals};
};

TEST_F(StoreRecoveryTest, CreatesOnlyTheBootstrapRangesOfThisStore) {
  *manifest.mutable_bootstrap()->add_ranges() = Range(5, "a", "m");
  *manifest.mutable_bootstrap()->add_ranges() = Range(6, "m", "z", {2, 3});
  ASSERT_TRUE(recovery.Run(now, manifest, recovered).ok());
  EXPECT_EQ(observed, (std::vector<std::string>{"holds 5"}));
  EXPECT_FALSE(log->HasPending());
}

TEST_F(StoreRecoveryTest, AStoreThatJoinedCreatesNoRange) {
  *manifest.mutable_bootstrap()->add_ranges() = Range(5, "a", "m");
  manifest.set_joined(true);
  ASSERT_TRUE(recovery.Run(now, manifest, recovered).ok());
  EXPECT_TRUE(replicas.all().empty());
}

TEST_F(StoreRecoveryTest, AnEngineThatIsAheadOfTheLogWins) {
  Persist(Range(5, "a", "m"));
  WriteRows(Range(5, "a", "m"), {9, 3, 0}, &batch);
  ASSERT_TRUE(recovery.Run(now, manifest, recovered).ok());
  EXPECT_EQ(log->Start(RangeId(5)).index, Index(9));
  EXPECT_EQ(replicas.Find(RangeId(5))->group().core().term(), Term(3));
}

TEST_F(StoreRecoveryTest, AppliedStateWithoutALogIsDataLoss) {
  WriteRows(Range(5, "a", "m"), {9, 3, 0}, &batch);
  EXPECT_TRUE(absl::IsDataLoss(recovery.Run(now, manifest, recovered)));
}

TEST_F(StoreRecoveryTest, RemovesTheLogThatARemovedReplicaLeftBehind) {
  Persist(Range(5, "a", "m"));
  WriteRows(Range(5, "a", "m"), {9, 3, 0}, &batch);
  ASSERT_TRUE(tombstones.DeleteState(Range(5, "a", "m"), ReplicaId(1), std::nullopt).ok());
  recovered.ranges.at(RangeId(5)).start = {Term(3), Index(9)};
  ASSERT_TRUE(recovery.Run(now, manifest, recovered).ok());
  EXPECT_TRUE(replicas.all().empty());
}

TEST_F(StoreRecoveryTest, TheLogOfALaterReplicaBesideATombstoneIsDataLoss) {
  Persist(Range(5, "a", "m"));
  WriteRows(Range(5, "a", "m"), {9, 3, 0}, &batch);
  ASSERT_TRUE(tombstones.DeleteState(Range(5, "a", "m"), ReplicaId(1), std::nullopt).ok());
  recovered.ranges.at(RangeId(5)).start = {Term(3), Index(10)};
  EXPECT_TRUE(absl::IsDataLoss(recovery.Run(now, manifest, recovered)));
}

TEST_F(StoreRecoveryTest, ResumesAnInterruptedRemoval) {
  Persist(Range(5, "a", "m", {2, 3}));
  ASSERT_TRUE(recovery.Run(now, manifest, recovered).ok());
  EXPECT_TRUE(removals.IsScheduled(RangeId(5)));
}

}  // namespace
}  // namespace rasputin::range
