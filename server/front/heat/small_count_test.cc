// Tests the precision of small counts.

#include "server/front/heat/small_count.h"

#include <gtest/gtest.h>

namespace rasputin::server::heat_map {
namespace {

using Count = SmallCount<5, 7>;

double Stored(double count) { return Count::Decode(Count::Encode(count)); }

TEST(SmallCount, IsExactUpTo255AndCloseBeyond) {
  for (int count = 0; count < 256; ++count) EXPECT_EQ(Stored(count), count);
  for (double count = 256; count < 2e11; count *= 1.01) {
    EXPECT_NEAR(Stored(count), count, count / 256 + 0.5);
  }
}

TEST(SmallCount, EveryCodeStandsForItself) {
  for (uint32_t code = 0; code <= Count::kCodeMax; ++code) {
    EXPECT_EQ(Count::Encode(Count::Decode(code)), code);
  }
}

TEST(SmallCount, NeitherVanishesNorWrapsAround) {
  EXPECT_EQ(Stored(1e-9), 1);
  EXPECT_EQ(Count::Encode(1e300), Count::kCodeMax);
}

}  // namespace
}  // namespace rasputin::server::heat_map
