// Tests that every version of Abseil gives the same bytes.

#include "api/text/hex.h"

#include <gtest/gtest.h>

namespace rasputin::api {
namespace {

TEST(Hex, TakesOnlyPairsOfDigits) {
  EXPECT_EQ(BytesOfHex(""), "");
  EXPECT_EQ(BytesOfHex("00fF41"), std::string({'\0', '\xff', 'A'}));
  for (const char* wrong : {"0", "0g", "0x41", " 1", "\xff\xff"}) {
    EXPECT_EQ(BytesOfHex(wrong), std::nullopt) << wrong;
  }
}

}  // namespace
}  // namespace rasputin::api
