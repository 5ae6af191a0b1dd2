// Runs a few seeds. The controls of the mutants run more.

#include "tests/sim/repeats_run.h"

#include <cstdint>

#include "gtest/gtest.h"

namespace rasputin::sim {
namespace {

TEST(RepeatsRun, OrdersTakeEffectOnceAndReusedIdsAreRefused) {
  for (uint64_t seed = 0; seed < 20; ++seed) EXPECT_EQ(RunRepeats(seed), "") << "seed " << seed;
}

}  // namespace
}  // namespace rasputin::sim
