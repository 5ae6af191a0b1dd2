// Bytes in tables and JSON.

#include "client/output/output.h"

#include <gtest/gtest.h>

namespace rasputin::client {
namespace {

TEST(SetBytes, KeepsTextAndEncodesTheRest) {
  Json json;
  SetBytes(&json, "a", std::string("x\0y\"", 4));
  SetBytes(&json, "b", "\xff\x01");
  SetBytes(&json, "c", "");
  EXPECT_EQ(json.dump(), R"({"a":"x\u0000y\"","b_base64":"/wE=","c":""})");
}

TEST(BytesOf, ReadsHexadecimalDigitsOnlyInPairs) {
  EXPECT_EQ(*BytesOf("00fF", true, "KEY"), std::string("\x00\xff", 2));
  EXPECT_EQ(*BytesOf("00fF", false, "KEY"), "00fF");
  EXPECT_FALSE(BytesOf("0", true, "KEY").ok());
  EXPECT_FALSE(BytesOf("0g", true, "KEY").ok());
}

TEST(Show, KeepsOneLinePerValue) {
  EXPECT_EQ(Show("a\nb\t\xc3\xa4", false), "a\\nb\\t\xc3\xa4");
  EXPECT_EQ(Show("\xff", false), "\\xff");
  EXPECT_EQ(Show("az", true), "617a");
}

TEST(ShowShort, CutsBetweenCharactersAndSaysTheSize) {
  EXPECT_EQ(ShowShort("abc", false, 3), "abc");
  EXPECT_EQ(ShowShort("abcd", false, 3), "abc... (4 bytes)");
  EXPECT_EQ(ShowShort("a\xc3\xa4z", false, 2), "a... (4 bytes)");
  EXPECT_EQ(ShowShort("\x80\x80\x80", true, 2), "8080... (3 bytes)");
}

TEST(AlignedTable, PadsColumnsAndLeavesNoBlanksAtTheEnd) {
  EXPECT_EQ(AlignedTable({{"ID", "NAME", ""}, {"10", "x", "y"}}), "ID  NAME\n10  x     y\n");
}

}  // namespace
}  // namespace rasputin::client
