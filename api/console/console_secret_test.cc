// Tests how the console's secret is made, read and compared.

#include "api/console/console_secret.h"

#include <string>

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace rasputin::api {
namespace {

TEST(ConsoleSecret, EachSecretIsNewAndHas128Bits) {
  EXPECT_THAT(*NewConsoleSecret(), ::testing::MatchesRegex("[0-9a-f]{32}"));
  EXPECT_NE(*NewConsoleSecret(), *NewConsoleSecret());
}

TEST(ConsoleSecret, AFileHoldsEnoughDigitsAndNothingElse) {
  const std::string digits(32, 'a');
  EXPECT_EQ(ParseConsoleSecret(" " + digits + "\r\n").value_or(""), digits);
  for (const std::string& text : {std::string(), digits.substr(1), digits + "g",
                                  digits + "\n" + digits, std::string(129, 'a')}) {
    EXPECT_FALSE(ParseConsoleSecret(text).ok()) << text;
  }
}

TEST(ConsoleSecret, OnlyTheWholeSecretMatches) {
  EXPECT_TRUE(MatchesConsoleSecret("5ec2e7", "5ec2e7"));
  for (const char* given : {"", "5ec2e", "5ec2e8", "5ec2e77"}) {
    EXPECT_FALSE(MatchesConsoleSecret(given, "5ec2e7")) << given;
  }
  EXPECT_FALSE(MatchesConsoleSecret("", ""));
}

TEST(ConsoleSecret, AnAddressHasItInTheFragment) {
  EXPECT_EQ(ConsoleUrl("[::1]:9090", "5ec2e7"), "http://[::1]:9090/#secret=5ec2e7");
  EXPECT_EQ(ConsoleUrl("node1:9090", ""), "http://node1:9090/");
}

}  // namespace
}  // namespace rasputin::api
