// What a reader sees of rows that are whole, broke off, or were cut by a kill.

#include "client/cli/commands/keys/row_output.h"

#include <gtest/gtest.h>

#include <sstream>
#include <string>

#include "client/cli/output/output.h"

namespace rasputin::client {
namespace {

kv::v1::KeyValue Row(const std::string& key, const std::string& value) {
  kv::v1::KeyValue row;
  row.set_key(key);
  row.set_version(7);
  row.set_value(value);
  return row;
}

enum class Ending { kWhole, kBroken, kKilled };

std::string Written(RowForm form, int rows, Ending ending) {
  std::ostringstream out;
  RowOutput::Options options;
  options.form = form;
  RowOutput output(options, &out);
  for (int i = 0; i < rows; ++i) EXPECT_TRUE(output.Write(Row("k\xff", "v\"\n")));
  if (ending != Ending::kKilled) output.End(ending == Ending::kWhole);
  return out.str();
}

bool IsJson(const std::string& text) { return Json::accept(text); }

std::string LastLine(std::string text) {
  if (!text.empty() && text.back() == '\n') text.pop_back();
  return text.substr(text.rfind('\n') + 1);
}

TEST(RowOutput, WritesTheFieldsOfAScanInEveryForm) {
  EXPECT_EQ(Written(RowForm::kTable, 1, Ending::kWhole), "k\\xff\t7\tv\\\"\\n\n");
  EXPECT_EQ(Written(RowForm::kJsonArray, 2, Ending::kWhole),
            "[\n  {\"key_base64\":\"a/8=\",\"version\":\"7\",\"value\":\"v\\\"\\n\"},\n"
            "  {\"key_base64\":\"a/8=\",\"version\":\"7\",\"value\":\"v\\\"\\n\"}\n]\n");
  EXPECT_EQ(Written(RowForm::kJsonLines, 1, Ending::kWhole),
            "{\"key_base64\":\"a/8=\",\"version\":\"7\",\"value\":\"v\\\"\\n\"}\n");
  EXPECT_EQ(Written(RowForm::kCsv, 1, Ending::kWhole),
            "key,version,value,key_base64,value_base64,expires,lease_id\n"
            "\"\",7,\"v\"\"\n\",\"a/8=\",\"\",\"\",\"\"\n");
  EXPECT_EQ(Written(RowForm::kSpreadsheet, 0, Ending::kWhole),
            "\uFEFFkey,version,value,key_base64,value_base64,expires,lease_id\n");
  EXPECT_EQ(Written(RowForm::kJsonArray, 0, Ending::kWhole), "[]\n");
  EXPECT_EQ(Written(RowForm::kJsonLines, 0, Ending::kWhole), "");
}

TEST(RowOutput, NeverPassesForTheWholeIfItBrokeOff) {
  for (const int rows : {0, 1, 5000}) {
    EXPECT_TRUE(IsJson(Written(RowForm::kJsonArray, rows, Ending::kWhole)));
    EXPECT_FALSE(IsJson(Written(RowForm::kJsonArray, rows, Ending::kBroken))) << rows;
    EXPECT_FALSE(IsJson(LastLine(Written(RowForm::kJsonLines, rows, Ending::kBroken)))) << rows;
    const std::string table = LastLine(Written(RowForm::kTable, rows, Ending::kBroken));
    EXPECT_EQ(table.find(kIncomplete), 0u) << rows;
    const std::string csv = LastLine(Written(RowForm::kCsv, rows, Ending::kBroken));
    EXPECT_EQ(csv.find(std::string("\"") + kIncomplete), 0u) << rows;
  }
}

TEST(RowOutput, IsCutInTheMiddleOfARowIfTheProcessWasKilled) {
  const std::string lines = Written(RowForm::kJsonLines, 5000, Ending::kKilled);
  EXPECT_GT(lines.size(), 100000u);
  EXPECT_FALSE(IsJson(LastLine(lines)));
  EXPECT_FALSE(IsJson(Written(RowForm::kJsonArray, 5000, Ending::kKilled)));
  EXPECT_NE(Written(RowForm::kCsv, 5000, Ending::kKilled).back(), '\n');
}

TEST(RowOutput, SaysWhenNobodyReadsAnyMore) {
  std::ostringstream out;
  RowOutput output({}, &out);
  EXPECT_TRUE(output.Write(Row("k", "v")));
  out.setstate(std::ios::badbit);
  EXPECT_FALSE(output.Write(Row("k", "v")));
}

}  // namespace
}  // namespace rasputin::client
