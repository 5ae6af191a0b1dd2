// Tests both formats, above all with text that tries to break or forge a line.

#include "server/telemetry/logging/log_line.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <string>

#include "server/os/flags/text.h"

namespace rasputin::server {
namespace {

using ::testing::EndsWith;

std::string Formatted(const std::string& text, LogFormat format) {
  const LogLine line = LineOfText(1'709'210'096'000'789, LogLevel::kWarning, text);
  return std::string(FormattedLine(line, format).bytes());
}

TEST(LogLine, HasTimeLevelSentenceAndName) {
  const std::string text = "Store 3 lacks range 12. event=some-name";
  EXPECT_EQ(Formatted(text, LogFormat::kText),
            "2024-02-29T12:34:56.000789Z WARNING Store 3 lacks range 12. event=some-name\n");
  EXPECT_EQ(Formatted(text, LogFormat::kJson),
            R"({"time":"2024-02-29T12:34:56.000789Z","level":"warning","event":"some-name",)"
            R"("store":3,"range":12,"message":"Store 3 lacks range 12."})"
            "\n");
}

TEST(LogLine, TakesOnlyAWellFormedNameAtTheEnd) {
  EXPECT_EQ(LineOfText(0, LogLevel::kInfo, "a event=b event=c").event, "c");
  for (const char* text : {"", "a", "a event=", "a event=b c", "a event=b\"", "aevent=b"}) {
    EXPECT_EQ(LineOfText(0, LogLevel::kInfo, text).event, "unnamed") << text;
    EXPECT_EQ(LineOfText(0, LogLevel::kInfo, text).message, text);
  }
}

TEST(LogLine, FindsOnlyNumbersThatFollowTheWholeNoun) {
  EXPECT_EQ(NumberAfter("store", "This store follows store 7, not store 8."), 7);
  EXPECT_EQ(NumberAfter("range", "decision range=5"), 5);
  for (const char* text : {"", "store", "store ", "restore 3", "/store 3", "stores 3", "store -3",
                           "store 99999999999999999999999"}) {
    EXPECT_EQ(NumberAfter("store", text), 0) << text;
  }
}

TEST(LogLine, EscapesWhatCouldBreakOrForgeALine) {
  const std::string text =
      std::string("\n\r\x1b\0\xff", 5) + "\u0085\u2028\u061cé\"\\ event=x event=y";
  EXPECT_THAT(Formatted(text, LogFormat::kText),
              EndsWith(R"( \x0a\x0d\x1b\x00\xff\u0085\u2028\u061cé"\ event\x3dx event=y)"
                       "\n"));
  EXPECT_THAT(Formatted(text, LogFormat::kJson),
              EndsWith(R"("\\x0a\\x0d\\x1b\\x00\\xff\\u0085\\u2028\\u061cé\"\\ event\\x3dx"})"
                       "\n"));
}

TEST(LogLine, CutsALongMessageBetweenCharactersAndKeepsItsEnd) {
  const std::string name(64, 'n');
  for (const char* piece : {"a", "\n", "€", "\u2028", "\""}) {
    std::string text;
    for (int i = 0; i < 9000; ++i) text += piece;
    text += " event=" + name;
    EXPECT_THAT(Formatted(text, LogFormat::kText), EndsWith("... event=" + name + "\n"));
    const std::string json = Formatted(text, LogFormat::kJson);
    EXPECT_THAT(json, EndsWith("...\"}\n"));
    EXPECT_TRUE(IsUtf8(json));
    EXPECT_EQ(std::count(json.begin(), json.end(), '\n'), 1);
  }
}

}  // namespace
}  // namespace rasputin::server
