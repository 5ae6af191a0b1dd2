// The core passes every run of core_runs.h.

#include "consensus/core/testing/core_runs.h"

#include <cstdint>
#include <utility>

#include "gtest/gtest.h"

namespace rasputin::consensus {
namespace {

TEST(CoreRuns, ViolateNothing) {
  const std::pair<CoreRun, uint64_t> kRuns[] = {
      {CoreRun::kUnlucky, 100},        {CoreRun::kRandom, 30},     {CoreRun::kChanges, 30},
      {CoreRun::kReboundFollower, 10}, {CoreRun::kLearnersGo, 10}, {CoreRun::kHalves, 10},
      {CoreRun::kLostAppend, 10},      {CoreRun::kLateVote, 10},   {CoreRun::kLateSnapshot, 10}};
  uint64_t elections = 0;
  for (const auto& [run, seeds] : kRuns) {
    for (uint64_t seed = 1; seed <= seeds; ++seed) {
      const CoreRunResult result = RunCores(run, seed);
      elections += result.counts.elections;
      ASSERT_EQ(result.violation, "") << ToString(run) << ", seed " << seed;
    }
  }
  EXPECT_GT(elections, 1000u);
}

}  // namespace
}  // namespace rasputin::consensus
