// Runs a few seeds. The controls of the mutants run more.

#include "tests/sim/swaps_run.h"

#include <cstdint>

#include "gtest/gtest.h"

namespace rasputin::sim {
namespace {

TEST(SwapsRun, EachCallReachesTheCollectionThatHasItsName) {
  for (uint64_t seed = 0; seed < 12; ++seed) EXPECT_EQ(RunSwaps(seed), "") << "seed " << seed;
}

TEST(SwapsRun, ALostRangeServesNobodyUntilItIsRestoredOrGivenUp) {
  for (uint64_t seed = 0; seed < 12; ++seed) EXPECT_EQ(RunLostRange(seed), "") << "seed " << seed;
}

}  // namespace

}  // namespace rasputin::sim
