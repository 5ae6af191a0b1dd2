// Tests amounts.h at the borders of its units.

#include "api/text/amounts.h"

#include <gtest/gtest.h>

namespace rasputin::api {
namespace {

TEST(Amounts, SizesTakeTheLargestUnitThatFits) {
  EXPECT_EQ(SizeText(0), "0 B");
  EXPECT_EQ(SizeText(1023), "1023 B");
  EXPECT_EQ(SizeText(1536), "1.5 KiB");
  EXPECT_EQ(SizeText(256 << 20), "256.0 MiB");
  EXPECT_EQ(SizeText((1 << 30) - 1), "1.0 GiB");
  EXPECT_EQ(SizeText(5e15), "4547.5 TiB");
}

TEST(Amounts, CountsHaveGroupsOfThreeDigits) {
  EXPECT_EQ(CountText(999), "999");
  EXPECT_EQ(CountText(1234567), "1,234,567");
}

}  // namespace
}  // namespace rasputin::api
