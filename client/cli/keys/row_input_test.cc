// Files as people and programs save them, and what is said about those that are wrong.

#include "client/cli/keys/row_input.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <random>
#include <sstream>
#include <string>
#include <vector>

#include "client/cli/keys/row_output.h"

namespace rasputin::client {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

// The rows of a text as "KEY=VALUE", and for each wrong one "LINE: why".
std::vector<std::string> Read(const std::string& bytes, const RowInputOptions& options = {},
                              const std::string& encoding = "") {
  std::istringstream in(bytes);
  const auto text = TextInput::Open(&in, encoding);
  if (!text.ok()) return {std::string(text.status().message())};
  const auto rows = RowInput::Open(options, text->get());
  if (!rows.ok()) return {std::string(rows.status().message())};
  std::vector<std::string> read;
  InputRow row;
  while (true) {
    const auto more = (*rows)->Next(&row);
    if (!more.ok()) {
      read.push_back(std::to_string((*rows)->line()) + ": " + std::string(more.status().message()));
    } else if (!*more) {
      return read;
    } else {
      read.push_back(row.key + "=" + row.value);
    }
  }
}

std::string Utf16(const std::string& ascii) {
  std::string text = "\xFF\xFE";
  for (const char c : ascii) text += std::string(1, c) + '\0';
  return text;
}

TEST(RowInput, ReadsJsonLinesAndTheArrayOfAScan) {
  const std::string one = R"({"key":"a","version":"1","value":"1"})";
  const std::string two = R"({"key_base64":"/w==","value_base64":"AA=="})";
  const std::string second = std::string("\xff=") + '\0';
  EXPECT_THAT(Read(one + "\n" + two + "\n"), ElementsAre("a=1", second));
  EXPECT_THAT(Read(one + "\r\n\r\n" + two), ElementsAre("a=1", second));
  EXPECT_THAT(Read("[\n  " + one + ",\n  " + two + "\n]\n"), ElementsAre("a=1", second));
  EXPECT_THAT(Read("[\n  " + one + "\n"), ElementsAre("a=1", HasSubstr("no end")));
  EXPECT_THAT(Read("\xEF\xBB\xBF" + one), ElementsAre("a=1"));
  EXPECT_THAT(Read(Utf16(one)), ElementsAre("a=1"));
  EXPECT_THAT(Read(""), ElementsAre());
  EXPECT_THAT(Read("[]\n"), ElementsAre());
}

TEST(RowInput, TakesOtherFieldsNumbersAndWholeRowsOfJson) {
  RowInputOptions options;
  options.key_column = "id";
  options.value_column = "name";
  EXPECT_THAT(Read(R"({"id":17,"name":"x"})", options), ElementsAre("17=x"));
  EXPECT_THAT(Read(R"({"id":1.5,"name":"x"})", options), ElementsAre(HasSubstr("not a text")));
  options.whole_row = true;
  EXPECT_THAT(Read(R"( {"id":17,"price":1.10} )", options),
              ElementsAre(R"(17={"id":17,"price":1.10})"));
}

TEST(RowInput, OtherFieldsOfJsonMayBeNestedToAnyDepth) {
  const std::string deep = std::string(200000, '[') + std::string(200000, ']');
  EXPECT_THAT(Read(R"({"a":)" + deep + R"(,"key":"k","b":{"key":"inner"},"value":"v"})"),
              ElementsAre("k=v"));
  EXPECT_THAT(Read(R"({"key":"k","value":{"value":"v"}})"), ElementsAre(HasSubstr("not a text")));
  EXPECT_THAT(Read(R"({"key":"k","value":"v","a":[[x]]})"), ElementsAre(HasSubstr("not a JSON")));
}

TEST(RowInput, NamesWrongLinesOfJsonAndGoesOn) {
  const std::vector<std::string> read = Read(
      "{\"key\":\"a\",\"value\":\"1\"}\n{\"key\":\"b\"\n{\"key\":\"c\",\"value\":\"\xE4\"}\n"
      "{\"value\":\"1\"}\n{\"key\":\"d\",\"value\":\"4\"}\nincomplete: it broke off\n");
  EXPECT_THAT(read, ElementsAre("a=1", HasSubstr("2: it is not a JSON object"),
                                HasSubstr("--encoding"), HasSubstr("4: it has no field 'key'"),
                                "d=4", HasSubstr("6: the export that wrote this file broke off")));
}

TEST(RowInput, ReadsCsvAsProgramsWriteIt) {
  for (const char* end : {"\n", "\r\n", "\r"}) {
    const std::string e = end;
    EXPECT_THAT(Read("key,value" + e + "a,1" + e + "\"b,\"\"c\",\"x\ny\"" + e + e + "d,"),
                ElementsAre("a=1", "b,\"c=x\ny", "d="));
  }
  RowInputOptions options;
  options.separator = ';';
  options.key_column = "id";
  options.value_column = "name";
  const std::string text = "id;city;name\n1;Ulm;M\xFCller\n";
  EXPECT_THAT(Read(text, options, "windows-1252"), ElementsAre("1=M\xC3\xBCller"));
  EXPECT_THAT(Read(text, options), ElementsAre(HasSubstr("2: it has bytes that are no text")));
  EXPECT_THAT(Read("\xEF\xBB\xBFid;city;name\n1;Ulm;x\n", options), ElementsAre("1=x"));
  EXPECT_THAT(Read(Utf16("id;city;name\r\n1;Ulm;x\r\n"), options), ElementsAre("1=x"));
  EXPECT_THAT(Read(Utf16("key,value\na,b\n").substr(2)), ElementsAre(HasSubstr("UTF-16LE")));
  EXPECT_THAT(Read("sep=;\r\nkey;value\r\na;1\r\n"), ElementsAre("a=1"));
  options.whole_row = true;
  EXPECT_THAT(Read("id;city\n1;\"U\"\"lm\"\n", options),
              ElementsAre(R"(1={"id":"1","city":"U\"lm"})"));
}

TEST(RowInput, SaysWhatIsWrongWithCsvAndGoesOn) {
  EXPECT_THAT(Read("key;value\na;1\n"), ElementsAre(HasSubstr("--separator")));
  EXPECT_THAT(Read("id,name\na,1\n"), ElementsAre(HasSubstr("--key-column")));
  EXPECT_THAT(Read("key,key,value\na,b,1\n"), ElementsAre(HasSubstr("two columns")));
  EXPECT_THAT(
      Read("key,value\na,1,2\nb,1,,\n\"c\"x,1\nd,\"4\n5\"\ne,1\nf,\"6\n"),
      ElementsAre(HasSubstr("2: it has 3 columns"), "b=1", HasSubstr("4: text stands behind"),
                  "d=4\n5", "e=1", HasSubstr("8: a quote that it opens")));
  EXPECT_THAT(Read("key,value\n\"incomplete: it broke off\n"),
              ElementsAre(HasSubstr("2: the export that wrote this file broke off")));
}

TEST(RowInput, KeepsMemoryBoundedWhereALineHasNoEnd) {
  const std::string endless(kRowBytesMax + 100, 'x');
  EXPECT_THAT(Read("{\"key\":\"" + endless + "\n{\"key\":\"a\",\"value\":\"1\"}\n"),
              ElementsAre(HasSubstr("1: it has more than"), "a=1"));
  EXPECT_THAT(Read("key,value\na,\"" + endless), ElementsAre(HasSubstr("2: it has more than")));
}

TEST(RowInput, ReadsBackWhatRowOutputWritesWhateverTheBytes) {
  std::mt19937 random(17);
  std::vector<std::string> rows;
  std::ostringstream lines;
  std::ostringstream csv;
  RowOutput::Options options;
  options.form = RowForm::kJsonLines;
  RowOutput to_lines(options, &lines);
  options.form = RowForm::kCsv;
  RowOutput to_csv(options, &csv);
  for (int i = 0; i < 3000; ++i) {
    kv::v1::KeyValue row;
    // Some of them are text.
    const char* const bytes = i % 2 == 0 ? "a\"\\,;\n\r\t=\xC3\xA4" : "\0\xFF\x80,\"\n\r\xC3 a";
    for (uint32_t n = random() % 8 + 1; n > 0; --n)
      row.mutable_key()->push_back(bytes[random() % 10]);
    for (uint32_t n = random() % 8; n > 0; --n)
      row.mutable_value()->push_back(bytes[random() % 10]);
    rows.push_back(row.key() + "=" + row.value());
    to_lines.Write(row);
    to_csv.Write(row);
  }
  to_lines.End(true);
  to_csv.End(true);
  EXPECT_EQ(Read(lines.str()), rows);
  EXPECT_EQ(Read(csv.str()), rows);
}

}  // namespace
}  // namespace rasputin::client
