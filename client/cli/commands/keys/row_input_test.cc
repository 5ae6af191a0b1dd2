// Files as people and programs save them, and what is said about those that are wrong.

#include "client/cli/commands/keys/row_input.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <random>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "client/cli/commands/keys/row_output.h"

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
      for (const std::string& remark : (*rows)->Remarks()) read.push_back(remark);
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
  EXPECT_THAT(Read(R"({"id":1.5,"name":"x"})", options), ElementsAre("1.5=x"));
  EXPECT_THAT(Read(R"({"ID":123456789012345678901,"name":1.10})", options),
              ElementsAre("123456789012345678901=1.10"));
  EXPECT_THAT(Read(R"({"id":0,"name":-0})", options), ElementsAre("0=-0"));
  EXPECT_THAT(Read(R"({"Id":1,"id":2,"name":true})", options), ElementsAre("2=true"));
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

TEST(RowInput, FindsTheRowBehindAWrongOneOfJson) {
  const std::string good = R"({"key":"a","value":"1"})";
  for (const std::string wrong :
       {"{\"key\":x}", "{\"key\":NaN,\"in\":[\n {\"key\":\"c\",\"value\":\"2\"}\n]}",
        "{\n  \"key\": x\n}"}) {
    for (const std::string& text : {good + "\n" + wrong + "\n" + good, good + wrong + good,
                                    "[" + good + "," + wrong + "," + good + "]"}) {
      EXPECT_THAT(Read(text), ElementsAre("a=1", HasSubstr("it is not a JSON object"), "a=1"))
          << text;
    }
  }
  EXPECT_THAT(Read(Utf16(good).substr(2)).at(0), HasSubstr("UTF-16LE"));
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

TEST(RowInput, ReadsCsvAsPeopleTypeAndSaveIt) {
  for (const char* text : {
           "key,value\na, \"Berlin\"\n",
           "key, value\na, Berlin\n",
           "key | value\na   | Berlin \n",
           "\"key\";\"value\"\n\"a\";\"Berlin\"\n",
           "Key\tVALUE\ra\tBerlin\r",
           " key,value\u00A0\na,Berlin",
           "\n \n,\nkey,value,,\na,Berlin\n,,,\n  \n\x1A",
           "sep=;;\nkey;value;x,y\na;Berlin;1,5\n",
           "\"two\nlines\";key;value\n;a;Berlin\n",
       }) {
    EXPECT_THAT(Read(text), ElementsAre("a=Berlin")) << text;
  }
  EXPECT_THAT(Read("key, value\na, \" 5\"\" disk\r\n\"\n"), ElementsAre("a= 5\" disk\r\n"));
}

TEST(RowInput, KeepsDatesAndNumbersAsTheyAreSpelled) {
  for (const std::string cell : {"01/02/2024", "31.01.2024", "31 Jan 2024", "45322", "1.234,5",
                                 "1.2345E+03", "12.0", "(7.25)", "007", "#N/A", "NaN"}) {
    EXPECT_THAT(Read("key;value\na;" + cell + "\n"), ElementsAre("a=" + cell));
    EXPECT_THAT(Read("key,value\na,\"" + cell + "\"\n"), ElementsAre("a=" + cell));
  }
}

TEST(RowInput, NamesWhatAReportHasAroundItsTable) {
  EXPECT_THAT(Read("Source: shop\nDate: 2024-01-31\n\nkey,value\n,\na,1\n\n\n"),
              ElementsAre("a=1", HasSubstr("line 4 names the columns")));
  EXPECT_THAT(Read("Details,Values\nkey,value\na,1\n"), ElementsAre(HasSubstr("must come first")));
  EXPECT_THAT(Read("```csv\nkey,value\na,1\n```\n"), ElementsAre(HasSubstr("Markdown")));
  EXPECT_THAT(Read("<?xml version=\"1.0\"?>\n<rows/>"), ElementsAre(HasSubstr("is XML")));
  EXPECT_THAT(Read(std::string("PAR1\x15\0\x15", 7)), ElementsAre(HasSubstr("otherwise binary")));
}

TEST(RowInput, RemarksOnCsvThatMayNotBeMeantSo) {
  EXPECT_THAT(Read("Cities;\n\nkey;value\na;1\n"), ElementsAre("a=1", HasSubstr("line 3 names")));
  EXPECT_THAT(Read("key,value\na,1\n\uFEFFkey,value\nb,2\n"),
              ElementsAre("a=1", "b=2", HasSubstr("line 3: the names of the columns")));
  EXPECT_THAT(Read("key,n,value\nkey,1,value\n"), ElementsAre("key=value", HasSubstr("as a row")));
  EXPECT_THAT(Read("key,value\nTotal,1\n"), ElementsAre("Total=1", HasSubstr("like a sum")));
  EXPECT_THAT(Read("key,value\na,\x1B[0m\n"), ElementsAre("a=\x1B[0m", HasSubstr("control")));
  const std::string padded = "key,value\na, 1\n b ,2 \n";
  EXPECT_THAT(Read(padded), ElementsAre("a= 1", " b =2 ", HasSubstr("line 2 and 1 more: blanks")));
  RowInputOptions options;
  options.trim = true;
  EXPECT_THAT(Read(padded, options), ElementsAre("a=1", "b=2"));
}

TEST(RowInput, NeverGuessesANewOrderOfColumns) {
  const std::string glossary = "key,value\na,1\nValue,Key\nb,2\n";
  const auto stops = HasSubstr("3: it has the names of the columns in another order");
  EXPECT_THAT(Read(glossary), ElementsAre("a=1", stops));
  EXPECT_THAT(Read("key,value\na,1\n,key,value\nx,b,2\n"), ElementsAre("a=1", stops));
  EXPECT_THAT(Read("key,value\na,1\n\uFEFFvalue,key\n2,b\n"),
              ElementsAre("a=1", "b=2", HasSubstr("stand here again")));
  const std::string others_swapped = "key,value,x,y\na,1,,\nkey,value,y,x\nb,2,,\n";
  EXPECT_THAT(Read(others_swapped), ElementsAre("a=1", "b=2", HasSubstr("stand here again")));
  RowInputOptions options;
  options.whole_row = true;
  EXPECT_THAT(Read(others_swapped, options), ElementsAre(HasSubstr("a={"), stops));
  options.whole_row = false;
  options.one_header = true;
  EXPECT_THAT(Read(glossary, options), ElementsAre("a=1", "Value=Key", "b=2"));
}

TEST(RowInput, LeavesOutOnlyTheRuleThatUnderlinesTheHeader) {
  for (const char* text : {"| key | value |\n|:---|---:|\n| a | 1 |\n", "key,value\n---,-----\na,1",
                           " key | value\n-----+------\n a   | 1\n"}) {
    EXPECT_THAT(Read(text), ElementsAre("a=1", HasSubstr("line 2: the dashes"))) << text;
  }
  EXPECT_THAT(Read("key,value\n-,-\n--,--\n"), ElementsAre("-=-", "--=--"));
  EXPECT_THAT(Read("key,value\n--,\n"), ElementsAre("--="));
  EXPECT_THAT(Read("key,value\n\"--\",\"--\"\n"), ElementsAre("--=--"));
}

TEST(RowInput, TellsOfTheLinesThatAStrayQuoteSwallows) {
  EXPECT_THAT(
      Read("key,value\na,\"x\nb,y\nc,\"z\"\nd,w\n"),
      ElementsAre(HasSubstr("2: an open quote makes this row continue up to line 4"), "d=w"));
  EXPECT_THAT(Read("key,value\na,\"x\nb,y\nc,z\n"), ElementsAre(HasSubstr("up to line 4")));
  EXPECT_THAT(Read("key\tvalue\na\t\"x\nb\ty\"\n"),
              ElementsAre("a=x\nb\ty", HasSubstr("line 2: quotes make one cell")));
  EXPECT_THAT(Read("key\tvalue\n\"a\"\t\"x\nb\ty\"\n"), ElementsAre("a=x\nb\ty"));
}

TEST(RowInput, DropsTheApostrophesOfAnExportWhicheverColumnsAreTaken) {
  const std::string exported = "key,value,value_base64\na,'=1,PTE=\n";
  RowInputOptions options;
  options.whole_row = true;
  EXPECT_THAT(Read(exported, options),
              ElementsAre(R"(a={"key":"a","value":"=1","value_base64":"PTE="})"));
  options.whole_row = false;
  std::swap(options.key_column, options.value_column);
  EXPECT_THAT(Read(exported, options), ElementsAre("=1=a"));
}

TEST(RowInput, ReadsJsonOfAnyLayout) {
  RowInputOptions whole;
  whole.whole_row = true;
  const std::string one = R"({"key":"a","value":"} \"\\"})";
  const std::string spread = "{\r\n  \"key\": \"a\",\r\n  \"value\" : \"} \\\"\\\\\"\r\n}";
  for (const std::string& text :
       {"[" + one + "," + one + "]", "\n\t[\n" + spread + ",\n" + spread + "\n]", spread + spread,
        one + "\r" + one + "\r", "[" + one + ",]\n\uFEFF[" + one + "]"}) {
    EXPECT_THAT(Read(text), ElementsAre("a=} \"\\", "a=} \"\\")) << text;
    EXPECT_THAT(Read(text, whole), ElementsAre("a=" + one, "a=" + one)) << text;
  }
  std::string array = "[";
  const std::string large = R"({"key":"a","value":")" + std::string(1 << 20, 'x') + "\"},";
  while (array.size() < kRowBytesMax + large.size()) array += large;
  EXPECT_THAT(Read(array + one + "]").back(), "a=} \"\\");
}

TEST(RowInput, NamesTheCauseOfWrongJson) {
  for (const auto& [text, cause] : std::vector<std::pair<std::string, std::string>>{
           {"{'key':'a','value':'1'}", "double quotes"},
           {R"({"key":"a","value":"1",})", "an extra comma"},
           {R"({"key":"a","value":NaN})", "plain numbers"},
           {R"({"key":"a","value":"C:\dir"})", "backslash"},
           {R"({"key":"a",/* b */"value":"1"})", "no comments"},
           {"{\"key\":\"a\",\"value\":1\n2}", "commas between fields"},
           {R"({"key":"a","key":"b","value":"1"})", "twice"},
           {R"({"rows":[{"key":"a","value":"1"}]})", "jq .FIELD"},
           {"// rows\n[\n]", "no comments"},
           {"```json\n[\n]", "Markdown"},
           {R"({\rtf1\ansi a})", "rich text"},
           {R"({"a":"1","b":"2"})", "jq to_entries"},
           {R"({"key":"a","value":"1)", "not closed"},
       }) {
    EXPECT_THAT(Read(text), ElementsAre(HasSubstr(cause))) << text;
  }
}

TEST(RowInput, SaysWhatIsWrongWithCsvAndGoesOn) {
  EXPECT_THAT(Read("key:value\na:1\n"), ElementsAre(HasSubstr("--separator")));
  EXPECT_THAT(Read("\"id\";\"name\"\n"), ElementsAre(HasSubstr("none of its 2 is named 'key'")));
  EXPECT_THAT(Read("'key','value'\n"), ElementsAre(HasSubstr("other quotes")));
  EXPECT_THAT(Read("a,1\nkey,value\nb,2\n"), ElementsAre(HasSubstr("2: the names of the")));
  EXPECT_THAT(Read("key,value\n\"a\";\"1\"\n"), ElementsAre(HasSubstr("a separator that differs")));
  EXPECT_THAT(Read(std::string("PK\x03\x04\x14\0rest", 10)),
              ElementsAre(HasSubstr("save the sheet as CSV")));
  EXPECT_THAT(Read("\x1F\x8Brest"), ElementsAre(HasSubstr("unpack the file")));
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
  EXPECT_THAT(Read("key,value\n" + std::string(1 << 20, ',')), ElementsAre(HasSubstr("columns")));
}

// Joins pieces that mean something to CSV, JSON, a spreadsheet or this reader.
std::string OddBytes(std::mt19937* random, uint32_t pieces) {
  static const std::vector<std::string> kPieces = {
      "a",   "\"",   "\\",       ",",      ";",    "|",    "\n",   "\r",
      "\t",  " ",    "=",        "-",      "+",    "'",    "0",    "7",
      "{",   "]",    "\u00E4",   "\uFEFF", "\x1A", "\xFB", "\xC3", std::string(1, '\0'),
      "key", "sep=", kIncomplete};
  std::string bytes;
  for (; pieces > 0; --pieces) bytes += kPieces[(*random)() % kPieces.size()];
  return bytes;
}

TEST(RowInput, ReadsBackWhatRowOutputWritesWhateverTheBytes) {
  for (const RowForm form :
       {RowForm::kJsonArray, RowForm::kJsonLines, RowForm::kCsv, RowForm::kSpreadsheet}) {
    for (const char separator : std::string(kSeparators)) {
      std::mt19937 random(separator);
      std::vector<std::string> rows;
      std::ostringstream text;
      RowOutput::Options options;
      options.form = form;
      options.separator = separator;
      RowOutput output(options, &text);
      for (int i = 0; i < (separator == '|' ? 0 : 3000); ++i) {
        kv::v1::KeyValue row;
        row.set_key(OddBytes(&random, random() % 4 + 1));
        row.set_value(OddBytes(&random, random() % 5));
        rows.push_back(row.key() + "=" + row.value());
        output.Write(row);
      }
      output.End(true);
      EXPECT_EQ(Read(text.str()), rows) << static_cast<int>(form) << separator;
    }
  }
}

}  // namespace
}  // namespace rasputin::client
