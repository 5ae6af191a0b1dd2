// Runs the seeds from RASPUTIN_SEED on, as many as RASPUTIN_SEEDS says.

#include "tests/sim/disasters/disaster_run.h"

#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <map>
#include <string>

#include "absl/strings/str_join.h"
#include "gtest/gtest.h"

namespace rasputin::sim {
namespace {

uint64_t NumberFromEnvironment(const char* name, uint64_t otherwise) {
  const char* text = std::getenv(name);
  return text == nullptr ? otherwise : std::stoull(text);
}

TEST(DisasterRun, GivesEachKeyToOneRangeAndKeepsWhatSurvived) {
  const uint64_t first = NumberFromEnvironment("RASPUTIN_SEED", 1);
  const uint64_t count = NumberFromEnvironment("RASPUTIN_SEEDS", 200);
  std::map<std::string, uint64_t> totals;
  for (uint64_t seed = first; seed < first + count; ++seed) {
    EXPECT_EQ(RunDisaster(seed, &totals), "") << "RASPUTIN_SEEDS=1 RASPUTIN_SEED=" << seed;
  }
  std::cout << count << " histories: " << absl::StrJoin(totals, ", ", absl::PairFormatter(" "))
            << "\n";
  if (count < 200) return;
  EXPECT_LE(totals["refused"], count / 100);
  for (const char* situation :
       {"cut", "made anew", "superseded", "logged splits", "logged merges"}) {
    EXPECT_GT(totals[situation], 0u) << situation;
  }
}

TEST(DisasterRun, AFollowerHearsAStoreThatGotTheIdOfAnUncommittedLearner) {
  std::map<std::string, uint64_t> totals;
  EXPECT_EQ(RunDisaster(5766, &totals), "");
}

}  // namespace

}  // namespace rasputin::sim
