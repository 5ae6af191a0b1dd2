// Runs and scenarios catch mutants of the core that harm only progress.
//
// The mutants that break safety are in trace_mutants_test.py.

#include <cstdint>
#include <string>

#include "absl/strings/match.h"
#include "consensus/core/testing/core_runs.h"
#include "consensus/core/testing/scenario.h"
#include "gtest/gtest.h"
#include "tests/mutants/switch.h"

namespace rasputin::consensus {
namespace {

TEST(CoreMutants, WithoutRetransmissionsAFollowerStaysBehind) {
  const mutants::ScopedMutant switched_on(18);
  const std::string violation = RunCores(CoreRun::kLostAppend, /*seed=*/1).violation;
  EXPECT_TRUE(absl::StartsWith(violation, "Convergence")) << "mutant 18 causes: " << violation;
}

TEST(CoreMutants, WithoutCatchUpAConstrainedElectionIsLost) {
  const mutants::ScopedMutant switched_on(25);
  int won = 0;
  for (uint64_t seed = 1; seed <= 5; ++seed) won += ConstrainedElection(seed) ? 1 : 0;
  EXPECT_LT(won, 5) << "mutant 25 is not noticed";
}

TEST(CoreMutants, WithoutReleasesTheOneWhoReachesAllStaysBoundToALeaderWithoutAQuorum) {
  for (uint64_t seed = 1; seed <= 3; ++seed) {
    const mutants::ScopedMutant switched_on(26);
    Scenario s(seed, 5);
    LoseQuorum(&s, s.Follower(1));
    EXPECT_EQ(s.UntilAnotherLeads(20 * Scenario::kD), 20 * Scenario::kD)
        << "mutant 26 is not noticed, seed " << seed;
  }
}

}  // namespace
}  // namespace rasputin::consensus
