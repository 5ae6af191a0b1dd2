// Clients store the texts of positions, so these must stay readable and show any damage.

#include "server/front/ports/feed_position.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "server/front/ports/history_name.h"

namespace rasputin::server {
namespace {

constexpr char kSavedPosition[] = "AQcCwIQ9rAIEv4Q9BZbmVXk";

TEST(FeedPosition, ASavedTextKeepsItsMeaning) {
  const FeedPosition position = FeedPosition::Parse(kSavedPosition).value();
  EXPECT_EQ(position.history.ToString(), "7.2.1000000.300.4.0");
  EXPECT_EQ(position.origin, 999'999u);
  EXPECT_EQ(position.claim, 5u);
  EXPECT_EQ(position.ToString(), kSavedPosition);
}

TEST(FeedPosition, TheLargestNumbersFitThePromisedLetters) {
  constexpr uint64_t kMax = ~uint64_t{0};
  const std::string text = FeedPosition{{kMax, kMax, kMax, {kMax, kMax}}, kMax, kMax}.ToString();
  EXPECT_LE(text.size(), 128u);
  EXPECT_EQ(text.find_first_of("+/="), std::string::npos);
  EXPECT_EQ(FeedPosition::Parse(text).value().claim, kMax);
}

TEST(FeedPosition, AnyCutOrChangedLetterIsRefused) {
  const auto is_refused = [](const std::string& text) {
    return absl::IsInvalidArgument(FeedPosition::Parse(text).status());
  };
  const std::string whole = kSavedPosition;
  for (size_t at = 0; at < whole.size(); ++at) {
    EXPECT_TRUE(is_refused(whole.substr(0, at))) << at;
    EXPECT_TRUE(is_refused(whole.substr(at + 1))) << at;
    for (int letter = 0; letter < 256; ++letter) {
      std::string changed = whole;
      changed[at] = static_cast<char>(letter);
      EXPECT_EQ(is_refused(changed), changed != whole) << at << " " << letter;
    }
  }
  for (const char* more : {"A", "=", "\n", kSavedPosition}) EXPECT_TRUE(is_refused(whole + more));
  EXPECT_TRUE(is_refused("117440512000000000"));
}

TEST(HistoryName, HasTwoThreeOrSixNumbers) {
  for (const char* text : {"", "7/2", "7/2/9", "7.2.0.3.4.5"})
    EXPECT_EQ(HistoryName::Parse(text).value().ToString(), text);
  for (const char* text :
       {"7", "0/2", "7/2/", "7/2/9/3", "7.2", "7.2.9", "7.2.9.3.4", "7.2.9.3.4.5.6", "7/x"})
    EXPECT_TRUE(absl::IsInvalidArgument(HistoryName::Parse(text).status())) << text;
}

}  // namespace
}  // namespace rasputin::server
