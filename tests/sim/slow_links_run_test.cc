// Runs each story of the slow links at two bandwidths.

#include "tests/sim/slow_links_run.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace rasputin::sim {
namespace {

TEST(SlowLinks, ALargeValueCrossesEachLinkOnceAndHoldsNoOtherRangeUp) {
  for (uint64_t seed = 1; seed <= 10; ++seed) EXPECT_EQ(RunSlowLinks(seed), "") << "seed " << seed;
}

}  // namespace
}  // namespace rasputin::sim
