// Claims about text from outside.

#include "server/os/flags/text.h"

#include <string>

#include "gtest/gtest.h"

namespace rasputin::server {
namespace {

TEST(Text, IsUtf8AsTheStandardSays) {
  for (const char* good : {"", "zone", "m\xc3\xbcnchen", "\xe6\xb3\xaa", "\xf0\x9f\x91\xa8"}) {
    EXPECT_TRUE(IsUtf8(good)) << good;
  }
  // Latin-1, cut off, longer than need be, a surrogate, beyond the last character.
  for (const char* bad : {"m\xfcnchen", "m\xc3", "\xc0\xaf", "\xe0\x80\xaf", "\xed\xa0\x80",
                          "\xf4\x90\x80\x80", "\xff", "\x80"}) {
    EXPECT_FALSE(IsUtf8(bad)) << ToUtf8(bad);
    EXPECT_TRUE(IsUtf8(ToUtf8(bad)));
  }
  EXPECT_EQ(ToUtf8("m\xfcnchen, m\xc3\xbcnchen"), "m\\xfcnchen, m\xc3\xbcnchen");
}

TEST(Text, ShowsWhatNobodySees) {
  EXPECT_EQ(Visible("a b\n\x7f\xc2\xa0\xef\xbb\xbf\xfc"), "a b\\x0a\\x7f\\u00a0\\ufeff\\xfc");
}

TEST(Text, LosesTheBlanksOfEditorsAndWebPagesAtItsEnds) {
  EXPECT_EQ(TrimBlanks("\xef\xbb\xbf \t\xc2\xa0zone a\xe2\x80\x8b\r\n"), "zone a");
  EXPECT_EQ(TrimBlanks(" \xc2\xa0"), "");
  EXPECT_EQ(TrimBlanks("\xa0z\xa0"), "\xa0z\xa0") << "bytes that are not UTF-8 are no blanks";
  EXPECT_TRUE(HasBlankOrControl("a\xc2\xa0z"));
  EXPECT_FALSE(HasBlankOrControl("m\xc3\xbcnchen"));
}

}  // namespace
}  // namespace rasputin::server
