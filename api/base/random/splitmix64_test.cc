// Pins the numbers of SplitMix64.

#include "api/base/random/splitmix64.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace rasputin::api {
namespace {

TEST(SplitMix64, GivesTheKnownSequence) {
  uint64_t state = 0;
  for (const uint64_t expected : {0xe220a8397b1dcdafU, 0x6e789e6aa1b965f4U, 0x06c45d188009454fU}) {
    EXPECT_EQ(SplitMix64(state), expected);
    EXPECT_EQ(NextSplitMix64(&state), expected);
  }
}

}  // namespace
}  // namespace rasputin::api
