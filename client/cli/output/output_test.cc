// Bytes and columns in tables and JSON.

#include "client/cli/output/output.h"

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

Columns ColumnsOfNumber(int n) {
  return Columns().Add("N", "n", n).Field("odd", n % 2 == 1).Add("SIZE", "kib", n * 1024, "big");
}

TEST(Columns, GiveATableAndAnArrayAndKeepTheHeadingsOfAnEmptyList) {
  const Printout list = ListOf(std::vector<int>{1, 10}, ColumnsOfNumber);
  EXPECT_EQ(list.text, "N   SIZE\n1   big\n10  big\n");
  EXPECT_EQ(list.json.dump(),
            R"([{"n":1,"odd":true,"kib":1024},{"n":10,"odd":false,"kib":10240}])");
  EXPECT_EQ(ListOf(std::vector<int>(), ColumnsOfNumber).text, "N  SIZE\n");
  EXPECT_EQ(TableOf({}).json.dump() + TableOf({}).text, "[]");
}

TEST(Columns, ShowTheValueUnlessATextIsGiven) {
  const std::pair<Json, std::string> cases[] = {{nullptr, "-"}, {"", "-"},     {Json::array(), "-"},
                                                {0, "0"},       {false, "no"}, {{"a", 2}, "a,2"}};
  for (const auto& [value, text] : cases)
    EXPECT_EQ(Columns().Add("A", "a", value).Cells()[0], text);
  EXPECT_EQ(Columns().Add("A", "a", 1, "").Cells()[0], "");
}

TEST(Columns, KeepChoosesAndOrdersCellsButNoFields) {
  const Printout list =
      TableOf({ColumnsOfNumber(1).Keep({}), ColumnsOfNumber(2).Keep({"SIZE", "N"})});
  EXPECT_EQ(list.text, "SIZE  N\nbig   2\n");
  EXPECT_EQ(list.json, ListOf(std::vector<int>{1, 2}, ColumnsOfNumber).json);
}

TEST(Columns, ADescriptionHasALineForEachCellOfItsParts) {
  const Printout one = Columns()
                           .Cell("key", "c", "k")
                           .Nest("a", ColumnsOfNumber(0))
                           .Nest("b", Columns())
                           .Description();
  EXPECT_EQ(one.text, "key   c    k\nn     0\nsize  big\n");
  EXPECT_EQ(one.json.dump(), R"({"a":{"n":0,"odd":false,"kib":0}})");
}

}  // namespace
}  // namespace rasputin::client
