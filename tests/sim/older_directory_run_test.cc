// Starts directories of each older version under faults, and checks that each situation occurred.

#include "tests/sim/older_directory_run.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <string>

namespace rasputin::sim {
namespace {

// With --gtest_repeat, each round takes further seeds.
TEST(OlderDirectories, ReachTheNewestVersionWithOnlyAQuorum) {
  static uint64_t seed = 0;
  std::map<std::string, uint64_t> totals;
  for (int i = 0; i < 56; ++i) {
    const std::string violation = RunOlderDirectories(++seed, &totals);
    EXPECT_EQ(violation, "") << "seed " << seed;
  }
  for (const char* name :
       {"runs without commands", "changes that waited for the raise", "faults before the raise",
        "faults after the raise", "raises from the log", "raises by a snapshot"}) {
    EXPECT_GT(totals[name], 0u) << name;
  }
}

}  // namespace
}  // namespace rasputin::sim
