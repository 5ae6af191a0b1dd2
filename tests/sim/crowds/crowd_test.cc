// Many clients and their late duplicates, under faults. No request may run twice [H-21].

#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <string>

#include "tests/sim/crowds/crowd_draw.h"
#include "tests/sim/simulation.h"
#include "tests/sim/transactions/load_options.h"

namespace rasputin::sim {
namespace {

std::string ViolationOf(const Report& report) {
  return report.violation ? report.violation->guarantee + ": " + report.violation->details : "";
}

// With --gtest_repeat, each round takes further seeds.
TEST(Crowd, RunsEachRequestOnceThroughSplitsMergesAndSweeps) {
  static uint64_t seed = 0;
  std::map<std::string, uint64_t> totals;
  for (int i = 0; i < 16; ++i) {
    SimulationOptions options;
    options.seed = ++seed;
    options.length = 12 * kSecond;
    options.adjust = DrawCrowd;
    const Report report = Simulate(options);
    EXPECT_EQ(ViolationOf(report), "") << "seed " << seed << ", faults: " << report.plan;
    for (const auto& [name, count] : report.totals) totals[name] += count;
    totals["splits"] += report.splits;
    totals["merges"] += report.merges;
  }
  for (const char* name :
       {"splits", "merges", "late duplicates answered", "late duplicates refused",
        "batches of several clients", "sweeps of sessions"}) {
    EXPECT_GT(totals[name], 2u) << name;
  }
}

TEST(Crowd, TransactionsHoldWithTinySlices) {
  static uint64_t seed = 0;
  for (int i = 0; i < 16; ++i) {
    SimulationOptions options;
    options.seed = ++seed;
    options.transactions = true;
    options.length = kTransactionsLength;
    options.focus = [](ClusterOptions* cluster, transactions::LoadOptions*, FaultPlan* plan) {
      cluster->store.slice_rows = 1;
      cluster->speed = {};
      plan->splits = plan->merges = true;
    };
    EXPECT_EQ(ViolationOf(Simulate(options)), "") << "seed " << seed;
  }
}

}  // namespace
}  // namespace rasputin::sim
