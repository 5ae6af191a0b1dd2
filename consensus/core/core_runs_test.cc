// The core passes every run of core_runs.h.

#include "consensus/core/testing/core_runs.h"

#include <cstdint>

#include "gtest/gtest.h"

namespace rasputin::consensus {
namespace {

uint64_t SeedsOf(CoreRun run) {
  if (run == CoreRun::kUnlucky) return 100;
  return run == CoreRun::kRandom || run == CoreRun::kChanges ? 30 : 10;
}

TEST(CoreRuns, ViolateNothing) {
  uint64_t elections = 0;
  for (const CoreRun run : AllCoreRuns()) {
    const uint64_t seeds = SeedsOf(run);
    for (uint64_t seed = 1; seed <= seeds; ++seed) {
      const CoreRunResult result = RunCores(run, seed);
      elections += result.counts.elections;
      ASSERT_EQ(result.violation, "") << ToString(run) << ", seed " << seed;
    }
  }
  EXPECT_GT(elections, 1000u);
}

TEST(CoreRuns, AStrandedLeaderKeepsItsLeaseOnlyWithTheVotesOfThoseItCounts) {
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    const ClusterCounts counts = RunCores(CoreRun::kStranded, seed).counts;
    EXPECT_EQ(counts.leader_changes, 1u) << "seed " << seed;
    EXPECT_GE(counts.elections, 2u) << "seed " << seed;
    EXPECT_EQ(counts.reelections, seed % 2 == 0 ? 1u : 0u) << "seed " << seed;
  }
}

}  // namespace
}  // namespace rasputin::consensus
