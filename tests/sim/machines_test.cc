// A fixed sample of runs in which stores are grouped into machines.

#include "tests/sim/machines.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <string>

#include "tests/sim/simulation.h"

namespace rasputin::sim {
namespace {

TEST(MachineRuns, SiblingsFailTogetherAndLoseNothing) {
  std::map<std::string, uint64_t> totals;
  for (uint64_t seed = 1; seed <= 30; ++seed) {
    SimulationOptions options;
    options.seed = seed;
    options.length = 20 * kSecond;
    options.adjust = DrawMachines;
    const Report report = Simulate(options);
    EXPECT_FALSE(report.violation.has_value())
        << report.violation->guarantee << ": " << report.violation->details
        << "\nreplay: bazel run //tests/sim:sim -- --seed=" << seed
        << " --seconds=20 --machines --trace";
    for (const auto& [name, count] : report.totals) totals[name] += count;
  }
  for (const char* name : {"clocks of machines set", "moves between siblings", "stores gained",
                           "stores given up", "machines with several stores lost"}) {
    EXPECT_GT(totals[name], 0u) << name;
  }
}

}  // namespace
}  // namespace rasputin::sim
