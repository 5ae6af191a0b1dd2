// Tests what is escaped for a terminal, also if the text comes in pieces.

#include "client/cli/output/terminal_text.h"

#include <cstddef>
#include <string>
#include <utility>

#include "client/cli/output/output.h"
#include "gtest/gtest.h"

namespace rasputin::client {
namespace {

constexpr std::pair<const char*, const char*> kTerminalCases[] = {
    {"a\tb \\x\n", "a\tb \\x\n"},
    {"\u00a0\u00db\u05d0\u200d\u202f\U0001f600", "\u00a0\u00db\u05d0\u200d\u202f\U0001f600"},
    {"\x1b]52;c;\a\r\b\x1f", R"(\x1b]52;c;\x07\x0d\x08\x1f)"},
    {"\x7f\xc2\x80\xc2\x9b\xc2\x9f", R"(\u007f\u0080\u009b\u009f)"},
    {"\u061c\u200e\u200f\u2028\u2029", R"(\u061c\u200e\u200f\u2028\u2029)"},
    {"\u202a\u202e\u202c\u202c\u2066\u2069", R"(\u202a\u202e\u202c\u202c\u2066\u2069)"},
    {"\x9b\xff\xc0\x9b\xed\xa0\x80", R"(\x9b\xff\xc0\x9b\xed\xa0\x80)"},
    {"\xe2\x1b\xf0\x9f\x98", R"(\xe2\x1b\xf0\x9f\x98)"},
};

TEST(TerminalText, EscapesControlsAndKeepsText) {
  for (const auto& [bytes, shown] : kTerminalCases) {
    EXPECT_EQ(EscapeForTerminal(bytes), shown);
    EXPECT_EQ(EscapeForTerminal(shown), shown);
  }
  EXPECT_EQ(EscapeForTerminal(std::string(1, '\0')), R"(\x00)");
}

TEST(TerminalText, TheSizeOfThePiecesChangesNothing) {
  for (const auto& [bytes, shown] : kTerminalCases) {
    const std::string whole = bytes;
    for (size_t step = 1; step <= whole.size(); ++step) {
      TerminalText text;
      std::string joined;
      for (size_t at = 0; at < whole.size(); at += step) joined += text.Add(whole.substr(at, step));
      EXPECT_EQ(joined + text.Finish(), shown) << step;
    }
  }
}

TEST(TerminalText, JsonKeepsItsMeaning) {
  const Json json = {{"\x7f", "\x1b\\\xc2\x9b\u202e\u202c"}};
  EXPECT_EQ(Json::parse(EscapeForTerminal(json.dump(2))), json);
}

}  // namespace
}  // namespace rasputin::client
