// Creates collections under faults. FOUNDING_SEEDS says how often, and FOUNDING_TRACE shows one
// seed instead.

#include "tests/sim/founding_run.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <cstdlib>
#include <map>
#include <string>

namespace rasputin::sim {
namespace {

TEST(FoundingRun, ACollectionTakesWritesOnlyOnReplicasOfItsOwn) {
  if (const char* seed = std::getenv("FOUNDING_TRACE")) {
    ASSERT_EQ(RunFoundings(std::stoull(seed), /*trace=*/true).violation, "");
    return;
  }
  const char* seeds = std::getenv("FOUNDING_SEEDS");
  std::map<std::string, uint64_t> totals;
  for (uint64_t seed = 1; seed <= (seeds == nullptr ? 30 : std::stoull(seeds)); ++seed) {
    const FoundingReport report = RunFoundings(seed);
    EXPECT_EQ(report.violation, "") << "replay it with --test_env=FOUNDING_TRACE=" << seed;
    for (const auto& [name, count] : report.totals) totals[name] += count;
  }
  for (const char* situation : {"interrupted creations", "claims", "writes", "drops", "merges"}) {
    EXPECT_GT(totals[situation], 0u) << situation;
  }
}

TEST(FoundingRun, ACreationEndsThoughNobodyRepeatsIt) {
  uint64_t half_made = 0;
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    FoundingReport report = RunAbandonedFoundings(seed);
    EXPECT_EQ(report.violation, "") << "seed " << seed;
    half_made += report.totals["half made"];
  }
  EXPECT_GT(half_made, 0u);
}

}  // namespace
}  // namespace rasputin::sim
