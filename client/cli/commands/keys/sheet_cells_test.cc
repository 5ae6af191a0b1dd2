// Which texts are guarded against a spreadsheet, and what comes back from one.

#include "client/cli/commands/keys/sheet_cells.h"

#include <gtest/gtest.h>

#include <string>

namespace rasputin::client {
namespace {

// Returns how many of the two guards put an apostrophe before the text.
int GuardsOf(const std::string& text) {
  int guards = 0;
  for (const CellGuard guard : {CellGuard::kFormulas, CellGuard::kConversions}) {
    const SheetCells cells = ToSheetCells(text, guard);
    EXPECT_EQ(FromSheetCells(cells), text);
    EXPECT_TRUE(cells.base64.empty() ? cells.text == text : cells.text[0] == '\'') << text;
    guards += cells.base64.empty() ? 0 : 1;
  }
  return guards;
}

TEST(SheetCells, LeaveNoFormula) {
  for (const char* text : {"=1+1", "+A1", "-2+3", "@SUM(A1)", " =1", "\t=1", "\n=1", "\uFF1D1"})
    EXPECT_EQ(GuardsOf(text), 2) << text;
}

TEST(SheetCells, KeepWhatWouldBecomeANumberOrDateOnlyOnRequest) {
  for (const char* text : {"007",      "1.10",   "-0.25",
                           "+4930123", "1e5",    "123456789012",
                           "1-2",      "3/4",    "2026-03-01T12:00:00Z",
                           "12:30 pm", "SEPT2",  "MARCH1",
                           "50%",      "$5",     "(5)",
                           "1,000",    " 5",     "true",
                           "#N/A",     "'quoted"}) {
    EXPECT_EQ(GuardsOf(text), 1) << text;
  }
}

// The exports of Grafana and WooCommerce once turned every negative number into text.
TEST(SheetCells, LeavePlainTextAndWholeNumbersAlone) {
  for (const char* text : {"", "0", "-42", "12345678901", "Berlin", "a=b", "user7", "{\"a\":1}"})
    EXPECT_EQ(GuardsOf(text), 0) << text;
}

TEST(SheetCells, LeaveNoFormulaWhereAnotherSeparatorCutsTheText) {
  const SheetCells cells = ToSheetCells("a;=1+1\n@SUM(A1)", CellGuard::kConversions);
  EXPECT_EQ(cells.text, "'a;'=1+1\n'@SUM(A1)");
  EXPECT_EQ(FromSheetCells(cells), "a;=1+1\n@SUM(A1)");
  EXPECT_EQ(GuardsOf("list:\n- [1,-2]"), 0);
}

TEST(SheetCells, GuardBase64ThatBeginsWithAPlus) {
  EXPECT_EQ(ToSheetCells("\xFB\xFF", CellGuard::kFormulas).base64, " +/8=");
  EXPECT_EQ(ToSheetCells("\xFB\xFF", CellGuard::kConversions).base64, "'+/8=");
  EXPECT_EQ(FromSheetCells({"", " +/8="}), "\xFB\xFF");
  EXPECT_EQ(FromSheetCells({"", "'+/8="}), "\xFB\xFF");
}

TEST(SheetCells, TakeWhatWasEditedAndKeepTheApostrophesOfOtherFiles) {
  const std::string twin = ToSheetCells("007", CellGuard::kConversions).base64;
  EXPECT_EQ(FromSheetCells({"'008", twin}), "008");
  EXPECT_EQ(FromSheetCells({"eight", twin}), "eight");
  EXPECT_EQ(FromSheetCells({"'007", ""}), "'007");
  EXPECT_EQ(FromSheetCells({"'a", ToSheetCells("'a", CellGuard::kConversions).base64}), "'a");
  EXPECT_EQ(FromSheetCells({"", "%"}), std::nullopt);
}

}  // namespace
}  // namespace rasputin::client
