// A fixed sample of runs in which stores go back in time beside all other faults.

#include "tests/sim/rollbacks.h"

#include <gtest/gtest.h>

#include "tests/sim/simulation.h"

namespace rasputin::sim {
namespace {

// A verdict against a store that was not put back is a violation too.
TEST(Rollbacks, AreFoundAndHealedWithoutLossOrFalseAlarm) {
  std::map<std::string, uint64_t> totals;
  for (uint64_t seed = 1; seed <= 40; ++seed) {
    SimulationOptions options;
    options.seed = seed;
    options.length = 20 * kSecond;
    options.adjust = DrawRollbacks;
    const Report report = Simulate(options);
    EXPECT_FALSE(report.violation.has_value())
        << report.violation->guarantee << ": " << report.violation->details
        << "\nreplay: bazel run //tests/sim:sim -- --seed=" << seed
        << " --seconds=20 --rollbacks --trace";
    for (const auto& [name, count] : report.totals) totals[name] += count;
  }
  EXPECT_GT(totals["old disks found"], 10u);
  EXPECT_GT(totals["old logs found"], 3u);
  EXPECT_GT(totals["old states found"], 0u);
  EXPECT_GT(totals["old states replayed"], 0u);
}

}  // namespace
}  // namespace rasputin::sim
