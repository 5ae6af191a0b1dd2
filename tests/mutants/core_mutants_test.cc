// The runs of core_runs.h and the scenarios catch the mutants of the core.
//
// Each run is a child process, because a CHECK of the core may catch the mutant first.

#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <iostream>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "consensus/core/testing/core_runs.h"
#include "consensus/core/testing/scenario.h"
#include "gtest/gtest.h"
#include "tests/mutants/switch.h"

namespace rasputin::consensus {
namespace {

constexpr uint64_t kSeedsMax = 3000;
constexpr int kCaughtByChecker = 17;

struct Case {
  int mutant;
  CoreRun run;
};

// Runs seeds until one violates something; exits with kCaughtByChecker, or 0 if none does.
[[noreturn]] void Hunt(const Case& sought) {
  if (std::freopen("/dev/null", "w", stderr) == nullptr) _exit(1);
  for (uint64_t seed = 1; seed <= kSeedsMax; ++seed) {
    const mutants::ScopedMutant switched_on(sought.mutant);
    const std::string violation = RunCores(sought.run, seed).violation;
    if (violation.empty()) continue;
    std::printf("  mutant %d: seed %lu: %s\n", sought.mutant, static_cast<unsigned long>(seed),
                violation.c_str());
    std::fflush(stdout);
    _exit(kCaughtByChecker);
  }
  _exit(0);
}

class Mutant : public ::testing::TestWithParam<Case> {};

TEST_P(Mutant, IsCaught) {
  const pid_t child = fork();
  ASSERT_GE(child, 0);
  if (child == 0) Hunt(GetParam());
  int status = 0;
  ASSERT_EQ(waitpid(child, &status, 0), child);
  if (WIFSIGNALED(status)) {
    // A CHECK aborts; any other end says nothing about the mutant.
    ASSERT_EQ(WTERMSIG(status), SIGABRT);
    std::cout << "  mutant " << GetParam().mutant << ": a CHECK of the core" << std::endl;
    return;
  }
  EXPECT_EQ(WEXITSTATUS(status), kCaughtByChecker) << "not caught within " << kSeedsMax << " seeds";
}

std::vector<Case> Cases() {
  std::vector<Case> cases = {{8, CoreRun::kReboundFollower}, {15, CoreRun::kUnlucky},
                             {18, CoreRun::kLostAppend},     {36, CoreRun::kHalves},
                             {37, CoreRun::kLearnersGo},     {38, CoreRun::kHalves},
                             {39, CoreRun::kChanges},        {61, CoreRun::kLateSnapshot},
                             {64, CoreRun::kHalves},         {66, CoreRun::kLateVote}};
  for (const int mutant : {1, 2, 5, 7, 9, 11, 12, 13, 14, 28, 29}) {
    cases.push_back({mutant, CoreRun::kRandom});
  }
  return cases;
}

INSTANTIATE_TEST_SUITE_P(Safety, Mutant, ::testing::ValuesIn(Cases()),
                         [](const auto& info) { return absl::StrCat(info.param.mutant); });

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
