// Tests which lines are left out, and that the log still ends with the true state.

#include "server/telemetry/logging/repeat_limit.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace rasputin::server {
namespace {

using ::testing::ElementsAre;

class RepeatLimitTest : public ::testing::Test {
 protected:
  void Add(absl::string_view event, absl::string_view message) {
    limit_.Add(now_, {0, LogLevel::kWarning, event, message});
  }
  void Flap(int times) {
    for (int i = 0; i < times; ++i) {
      Add("support-lost", "Store 3 is away.");
      Add("support-gained", "Store 3 is back.");
    }
  }
  void PassMinute() { limit_.Tick(now_ += RepeatLimit::kPeriod); }
  std::vector<std::string> Take() { return std::exchange(lines_, {}); }

  RepeatLimit::Time now_;
  std::vector<std::string> lines_;
  RepeatLimit limit_{[this](const LogLine& line) { lines_.emplace_back(line.message); }};
};

TEST_F(RepeatLimitTest, SumsAFlappingStoreUpAndEndsWithItsLastState) {
  Flap(100);
  Add("support-lost", "Store 3 is away for good.");
  EXPECT_EQ(Take().size(), 12);
  PassMinute();
  EXPECT_THAT(
      Take(),
      ElementsAre(
          "Store 3 is back. (This is the last of 94 such lines within a minute.)",
          "Store 3 is away for good. (This is the last of 95 such lines within a minute.)"));
}

TEST_F(RepeatLimitTest, GivesALastingConditionOnlyItsSumsUntilItRests) {
  Flap(100);
  PassMinute();
  Take();
  Flap(100);
  PassMinute();
  EXPECT_EQ(Take().size(), 2);
  PassMinute();
  Flap(1);
  EXPECT_THAT(Take(), ElementsAre("Store 3 is away.", "Store 3 is back."));
}

TEST_F(RepeatLimitTest, HoldsBackNeitherOtherStoresNorOtherTopicsNorDamage) {
  Flap(100);
  Take();
  Add("support-lost", "Store 2 is away.");
  Add("disk-full", "The disk is full.");
  for (int i = 0; i < 100; ++i) {
    for (const char* event : {"value-damaged", "value-lost", "async-lost"}) Add(event, "Damage.");
  }
  EXPECT_EQ(Take().size(), 302);
}

TEST_F(RepeatLimitTest, FlushWritesWhatWaitsOnce) {
  Flap(7);
  Take();
  limit_.Flush();
  PassMinute();
  EXPECT_THAT(Take(), ElementsAre("Store 3 is away.", "Store 3 is back."));
}

}  // namespace
}  // namespace rasputin::server
