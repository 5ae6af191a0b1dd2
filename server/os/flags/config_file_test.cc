// Claims about files of settings as editors, Windows and PowerShell save them.

#include "server/os/flags/config_file.h"

#include <cstdlib>
#include <fstream>
#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace rasputin::server {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

std::string Save(const std::string& bytes) {
  const std::string path = std::string(getenv("TEST_TMPDIR")) + "/settings";
  std::ofstream(path, std::ios::binary | std::ios::trunc) << bytes;
  return path;
}

// "name=value@line" of each setting, or the error.
std::vector<std::string> Read(const std::string& bytes) {
  const absl::StatusOr<std::vector<Setting>> settings = ReadSettings(Save(bytes));
  if (!settings.ok()) return {std::string(settings.status().message())};
  std::vector<std::string> texts;
  for (const Setting& one : *settings) {
    texts.push_back(one.name + "=" + one.value + "@" + std::to_string(one.line));
  }
  return texts;
}

std::string Utf16(const std::string& ascii, bool big_endian) {
  std::string bytes;
  for (const char c : ascii) {
    bytes += big_endian ? std::string({'\0', c}) : std::string({c, '\0'});
  }
  return bytes;
}

TEST(ConfigFile, ReadsWhateverEditorsMakeOfALineEnd) {
  for (const char* end : {"\n", "\r\n", "\r"}) {
    const std::string e = end;
    EXPECT_THAT(Read("# ports" + e + "a = 1" + e + e + "b=2"), ElementsAre("a=1@2", "b=2@4"));
  }
}

TEST(ConfigFile, ReadsEveryEncodingThatAByteOrderMarkNames) {
  const std::string text = "# ports\r\na = 1\r\n";
  EXPECT_THAT(Read("\xef\xbb\xbf" + text), ElementsAre("a=1@2"));
  for (const bool big : {false, true}) {
    EXPECT_THAT(Read((big ? "\xfe\xff" : "\xff\xfe") + Utf16(text, big)), ElementsAre("a=1@2"));
    EXPECT_THAT(Read((big ? "\xfe\xff" : "\xff\xfe") + Utf16("# a comment", big) + "b = 2\n"),
                ElementsAre(HasSubstr("different encodings")));
    EXPECT_THAT(Read(Utf16(text, big)),
                ElementsAre(HasSubstr("UTF-16 without a byte order mark; save it as UTF-8")));
  }
  // A letter of two bytes, and one of two units.
  const std::string letters(
      "\xff\xfe"
      "a\0=\0\xfc\0\x3d\xd8\x68\xdc",
      12);
  EXPECT_THAT(Read(letters), ElementsAre("a=\xc3\xbc\xf0\x9f\x91\xa8@1"));
}

TEST(ConfigFile, TakesTheFormsOfItsNeighboursForALine) {
  EXPECT_THAT(Read("; ini\na\xc2\xa0= 1\nseeds: x:1\n"), ElementsAre("a=1@2", "seeds=x:1@3"));
  EXPECT_THAT(Read("# K\xf6ln\nv = m\xfcnchen\n"), ElementsAre("v=m\xfcnchen@2"));
}

TEST(ConfigFile, SaysWhatIsWrongAndWhere) {
  EXPECT_THAT(Read("a = 1\nnothing\n")[0], HasSubstr("settings:2: expected a line 'name = value'"));
  EXPECT_THAT(Read("\x1b[0m# a\n")[0], HasSubstr("not '\\x1b[0m# a'"));
  EXPECT_THAT(Read("[server]\na = 1\n")[0], HasSubstr("the file has no sections"));
  EXPECT_THAT(Read(std::string("\xff\xfe#\0#", 5))[0], HasSubstr("does not fit the encoding"));
  EXPECT_THAT(Read(std::string("a = 1\nb\0 = 2\n", 13))[0], HasSubstr("settings has zero bytes"));
  EXPECT_THAT(Read(std::string(1 << 21, '#'))[0], HasSubstr("more than 1 MiB"));
  EXPECT_THAT(ReadSettings("/nonexistent/file").status().message(),
              HasSubstr("/nonexistent/file cannot be read: No such file"));
  // It opens, and holds no lines: not an empty file.
  EXPECT_THAT(ReadSettings("/").status().message(), HasSubstr("Is a directory"));
}

}  // namespace
}  // namespace rasputin::server
