// Runs skewed clocks, and checks that writes meet leaders whose clocks are behind.

#include "tests/sim/skew_run.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace rasputin::sim {
namespace {

TEST(SkewedClocks, VersionsRiseFromRangeToRangeInTheOrderOfTheWrites) {
  int behind = 0;
  for (uint64_t seed = 1; seed <= 12; ++seed) {
    const SkewReport report = RunSkewedClocks(seed);
    ASSERT_EQ(report.violation, "") << "seed " << seed;
    behind += report.behind;
  }
  EXPECT_GE(behind, 500);
}

}  // namespace
}  // namespace rasputin::sim
