// Runs wrong clocks under faults, and checks that the runs reach what they are for.

#include "tests/sim/clock_run.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace rasputin::sim {
namespace {

TEST(ClockRun, OneWrongClockMovesNothingAndRangesComeBackFromTheFuture) {
  int replaced_twice = 0;
  int rewound = 0;
  for (uint64_t seed = 1; seed <= 25; ++seed) {
    const ClockReport report = RunWrongClocks(seed);
    ASSERT_EQ(report.violation, "") << "seed " << seed;
    replaced_twice += report.replaced >= 2 ? 1 : 0;
    rewound += report.rewound ? 1 : 0;
  }
  EXPECT_GE(replaced_twice, 5);
  EXPECT_GE(rewound, 5);
}

TEST(ClockRun, ALoneStoreServesAnUnconfirmedDateAndExpiresNothingEarly) {
  for (uint64_t seed = 1; seed <= 4; ++seed)
    EXPECT_EQ(RunUnconfirmedDate(seed).violation, "") << "seed " << seed;
}

}  // namespace
}  // namespace rasputin::sim
