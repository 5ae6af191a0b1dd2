// Runs upgrades under faults, and checks that each race has occurred.

#include "tests/sim/upgrade_run.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <set>
#include <string>

namespace rasputin::sim {

namespace {

TEST(UpgradeRun, NoOlderProgramRunsInAnUpgradedCluster) {
  std::set<std::string> refusals;
  for (uint64_t seed = 1; seed <= 60; ++seed) {
    const UpgradeReport report = RunUpgrade(seed);
    ASSERT_EQ(report.violation, "") << "seed " << seed;
    refusals.insert(report.refusals.begin(), report.refusals.end());
  }
  for (const char* race : {"knows only cluster version", "has not confirmed",
                           "has joined meanwhile", "program does not know"}) {
    EXPECT_THAT(refusals, testing::Contains(testing::HasSubstr(race)));
  }
}

TEST(UpgradeRun, AHoldKeepsTheWayBackOpenUntilItIsEnded) {
  std::set<std::string> refusals;
  for (uint64_t seed = 1; seed <= 60; ++seed) {
    const UpgradeReport report = RunHeldUpgrade(seed);
    ASSERT_EQ(report.violation, "") << "seed " << seed;
    refusals.insert(report.refusals.begin(), report.refusals.end());
  }
  for (const char* race :
       {"finishing has begun", "does not answer: repeat", "has not written", "may still hold"}) {
    EXPECT_THAT(refusals, testing::Contains(testing::HasSubstr(race)));
  }
}

}  // namespace

}  // namespace rasputin::sim
