// Runs each ailment once. --gtest_repeat takes further seeds.

#include "tests/sim/sickness_run.h"

#include <gtest/gtest.h>

#include <iostream>

namespace rasputin::sim {
namespace {

TEST(SicknessRun, OnlyASickStoreLosesItsLeaderships) {
  static uint64_t seed = 0;
  for (const uint64_t last = seed + kAilmentCount; seed < last;) {
    const SicknessReport report = RunSickness(++seed);
    EXPECT_EQ(report.violation, "") << "seed " << seed;
    std::cout << report.ailment << ": " << report.handover_seconds << " s\n";
  }
}

TEST(SicknessRun, AMachineCountsOnceHoweverManyStoresItHas) {
  static uint64_t seed = 0;
  for (const uint64_t last = seed + kMachineAilmentCount; seed < last;) {
    const SicknessReport report = RunSickMachines(++seed);
    EXPECT_EQ(report.violation, "") << "seed " << seed;
  }
}

}  // namespace
}  // namespace rasputin::sim
