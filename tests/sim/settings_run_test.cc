// Runs seeds with each choice of the nodes that ask for one replica.

#include "tests/sim/settings_run.h"

#include <cstdint>

#include "gtest/gtest.h"

namespace rasputin::sim {
namespace {

TEST(SettingsRun, NoSingleFlagChangesTheClusterAndACommandWins) {
  for (uint64_t seed = 0; seed < 24; ++seed) EXPECT_EQ(RunSettings(seed), "") << "seed " << seed;
}

}  // namespace

}  // namespace rasputin::sim
