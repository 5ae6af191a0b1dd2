// Runs a few seeds. The controls of the mutants run more.

#include "tests/sim/restores_run.h"

#include <cstdint>

#include "gtest/gtest.h"

namespace rasputin::sim {
namespace {

TEST(RestoresRun, ClientsSeeAllOfARestoreOrNothingAndKeepTheirWrites) {
  for (uint64_t seed = 0; seed < 12; ++seed) EXPECT_EQ(RunRestores(seed), "") << "seed " << seed;
}

}  // namespace

}  // namespace rasputin::sim
