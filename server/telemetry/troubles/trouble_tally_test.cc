// Tests when troubles last, and that their memory is bounded.

#include "server/telemetry/troubles/trouble_tally.h"

#include <chrono>
#include <string>

#include "gtest/gtest.h"

namespace rasputin::server {
namespace {

// Each character is one second, and the last one is now.
bool Lasts(const std::string& seconds) {
  TroubleTally tally;
  consensus::Instant now(std::chrono::hours(1));
  for (const char second : seconds) {
    now += std::chrono::seconds(1);
    if (second == 'x') tally.Note(now, {"limit", "full"}, 1000);
  }
  return TroublesLast(tally.Summarize(now).troubled_seconds);
}

TEST(TroubleTally, BurstsAndFailoversDoNotLast) {
  EXPECT_FALSE(Lasts("."));
  EXPECT_FALSE(Lasts("xxxxxxxxxx"));
  EXPECT_FALSE(Lasts("xxxx........xxxx"));
  EXPECT_FALSE(Lasts("xxx....................xxx....................xxx"));
}

TEST(TroubleTally, SteadyTroublesLastFromTenSecondsOnAndEndAfterTen) {
  EXPECT_TRUE(Lasts("xxxxxxxxxxx"));
  EXPECT_TRUE(Lasts(std::string(200, 'x') + ".........."));
  EXPECT_FALSE(Lasts(std::string(200, 'x') + "..........."));
  EXPECT_FALSE(Lasts(std::string(200, 'x') + std::string(64, '.')));
}

TEST(TroubleTally, ASlowRetryLastsThroughItsPauses) {
  const std::string attempt = "x..............";
  EXPECT_TRUE(Lasts(attempt + attempt + "x"));
  EXPECT_TRUE(Lasts(attempt + attempt + attempt));
  EXPECT_FALSE(Lasts(attempt + attempt + attempt + "...."));
}

TEST(TroubleTally, ManyKindsNeitherFillItNorDisplaceOneThatGoesOn) {
  TroubleTally tally;
  consensus::Instant now(std::chrono::hours(1));
  for (int i = 0; i < 1000; ++i) {
    now += std::chrono::milliseconds(1);
    tally.Note(now, {"limit", std::to_string(i) + " calls wait", "Set", "orders"});
    tally.Note(now, {"limit", std::string(10000, 'x'), "Set", std::to_string(i)});
  }
  const auto entries = tally.Summarize(now).entries;
  ASSERT_EQ(entries.size(), TroubleTally::kEntriesMax);
  EXPECT_EQ(entries[0].count, 1000u);
  EXPECT_EQ(entries[0].last.text, "999 calls wait");
  EXPECT_EQ(entries[1].last.text.size(), 400u);
  EXPECT_TRUE(tally.Summarize(now + std::chrono::seconds(21)).entries.empty());
}

}  // namespace

}  // namespace rasputin::server
