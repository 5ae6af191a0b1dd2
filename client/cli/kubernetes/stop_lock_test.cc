// Tests that only one pod at a time gets the lock, and that none keeps it for long.

#include "client/cli/kubernetes/stop_lock.h"

#include <nlohmann/json.hpp>
#include <string>

#include "gtest/gtest.h"

namespace rasputin::client::kubernetes {
namespace {

class StopLockTest : public ::testing::Test {
 protected:
  absl::StatusOr<storage::HttpAnswer> Answer(const std::string& text) {
    if (!text.empty()) {
      const nlohmann::json patch = nlohmann::json::parse(text);
      if (patch["metadata"]["resourceVersion"] != std::to_string(version_)) {
        return storage::HttpAnswer{409, {}, ""};
      }
      record_.merge_patch(patch);
      ++version_;
    }
    record_["metadata"]["resourceVersion"] = std::to_string(version_);
    return storage::HttpAnswer{200, {}, record_.dump()};
  }
  void TakeFirst() {
    ASSERT_EQ(first_.FindOtherHolder(now_).value(), "");
    ASSERT_TRUE(first_.Take(now_).ok());
  }

  const absl::Time now_ = absl::FromUnixSeconds(1'800'000'000);
  int version_ = 1;
  nlohmann::json record_;
  const AskForRecord ask_ = [this](const std::string& text) { return Answer(text); };
  StopLock first_{"db-0", ask_};
  StopLock second_{"db-1", ask_};
};

TEST_F(StopLockTest, OfTwoPodsThatFindItFreeOnlyOneGetsIt) {
  EXPECT_EQ(second_.FindOtherHolder(now_).value(), "");
  TakeFirst();
  EXPECT_TRUE(absl::IsUnavailable(second_.Take(now_)));
  EXPECT_EQ(second_.FindOtherHolder(now_).value(), "db-0");
  EXPECT_EQ(first_.FindOtherHolder(now_).value(), "");
}

TEST_F(StopLockTest, ALookFromBeforeAnotherPodsRestartIsTooOld) {
  EXPECT_EQ(second_.FindOtherHolder(now_).value(), "");
  TakeFirst();
  EXPECT_TRUE(first_.Release().ok());
  EXPECT_FALSE(second_.Take(now_).ok());
}

TEST_F(StopLockTest, OnlyItsHolderReleasesIt) {
  TakeFirst();
  EXPECT_TRUE(second_.Release().ok());
  EXPECT_EQ(second_.FindOtherHolder(now_).value(), "db-0");
  EXPECT_TRUE(first_.Release().ok());
  EXPECT_EQ(second_.FindOtherHolder(now_).value(), "");
}

TEST_F(StopLockTest, EndsAfterAMinuteEvenIfItsHoldersClockWasAhead) {
  TakeFirst();
  EXPECT_EQ(second_.FindOtherHolder(now_ + absl::Seconds(59)).value(), "db-0");
  EXPECT_EQ(second_.FindOtherHolder(now_ + absl::Seconds(60)).value(), "");
  EXPECT_EQ(second_.FindOtherHolder(now_ - absl::Hours(1)).value(), "");
}

}  // namespace
}  // namespace rasputin::client::kubernetes
