// Recovers from lost majorities under clients. RECOVERY_SEEDS says how often, and RECOVERY_TRACE
// shows one seed instead.

#include "tests/sim/recovery_run.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <cstdlib>
#include <map>
#include <string>

namespace rasputin::sim {
namespace {

TEST(RecoveryRun, NoClientKeepsWhatTheClusterHasLost) {
  if (const char* seed = std::getenv("RECOVERY_TRACE")) {
    ASSERT_EQ(RunRecovery(std::stoull(seed), /*trace=*/true).violation, "");
    return;
  }
  const char* seeds = std::getenv("RECOVERY_SEEDS");
  std::map<std::string, uint64_t> totals;
  for (uint64_t seed = 1; seed <= (seeds == nullptr ? 60 : std::stoull(seeds)); ++seed) {
    const RecoveryReport report = RunRecovery(seed);
    EXPECT_EQ(report.violation, "") << "replay it with --test_env=RECOVERY_TRACE=" << seed;
    for (const auto& [name, count] : report.totals) totals[name] += count;
  }
  for (const char* situation :
       {"ranges that lost entries", "marks refused", "later splits", "later merges"}) {
    EXPECT_GT(totals[situation], 0u) << situation;
  }
}

TEST(RecoveryRun, AKeyspaceUsesNoRevisionTwice) {
  uint64_t puts = 0;
  for (uint64_t seed = 1; seed <= 15; ++seed) {
    RecoveryReport report = RunRecovery(seed, /*trace=*/false, /*keyspace=*/true);
    EXPECT_EQ(report.violation, "") << "seed " << seed;
    puts += report.totals["puts after a recovery"];
  }
  EXPECT_GT(puts, 15u);
}

}  // namespace
}  // namespace rasputin::sim
