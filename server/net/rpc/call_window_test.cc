// Tests when a connection's calls wait at the port, and for how long [T-117].

#include "server/net/rpc/call_window.h"

#include <chrono>
#include <cstddef>
#include <deque>
#include <optional>

#include "gtest/gtest.h"

namespace rasputin::server {
namespace {

class CallWindowTest : public testing::Test {
 protected:
  using End = CallWindow::End;
  static constexpr consensus::Duration kQuick = std::chrono::milliseconds(1);
  static constexpr consensus::Duration kSlow = std::chrono::seconds(1);

  struct Call final : CallWindow::Waiter {
    void OnWaited(bool turn) override { has_turn = turn; }
    std::optional<bool> has_turn;
  };

  // Returns how many of the calls are under way at once. Each has three seconds.
  size_t Enter(size_t calls) {
    size_t entered = 0;
    for (size_t i = 0; i < calls; ++i)
      entered += window_.Enter(now_, now_ + std::chrono::seconds(3), &calls_.emplace_back());
    return entered;
  }
  void Leave(size_t calls, consensus::Duration took, End end = End::kAnsweredByBusyLoop) {
    for (size_t i = 0; i < calls; ++i) window_.Leave(now_, now_ - took, end);
  }
  // Leaves the window at its least size, and full.
  void Narrow() {
    Enter(1000);
    Leave(1, kQuick);
    Leave(999 - CallWindow::kSizeMin + 1, kSlow);
    ASSERT_EQ(Enter(1), 1u);
    calls_.clear();
  }

  consensus::Instant now_ = consensus::Instant() + std::chrono::hours(1);
  std::deque<Call> calls_;
  CallWindow window_;
};

TEST_F(CallWindowTest, SlowAnswersToFewCallsLimitNothing) {
  Enter(CallWindow::kFloodCalls - 1);
  Leave(1, kQuick);
  Leave(100, kSlow);
  EXPECT_EQ(Enter(1000), 1000u);
}

TEST_F(CallWindowTest, NeitherASlowDiskNorADeadRangeLimitsAnything) {
  Enter(1000);
  Leave(1, kQuick);
  Leave(300, kSlow, End::kAnswered);
  Leave(300, 3 * kSlow, End::kFailed);
  EXPECT_EQ(Enter(1000), 1000u);
}

TEST_F(CallWindowTest, FailuresNarrowItIfNothingIsAnswered) {
  Enter(1000);
  Leave(1000, kSlow, End::kFailed);
  EXPECT_EQ(Enter(1000), CallWindow::kSizeWithoutAnswers);
}

TEST_F(CallWindowTest, RefusalsForOverloadNarrowItHoweverQuickTheyAre) {
  Enter(1000);
  Leave(1000, kQuick, End::kOverloaded);
  EXPECT_EQ(Enter(1000), CallWindow::kSizeMin);
}

TEST_F(CallWindowTest, ASlowAnswerLetsTheOldestCallInAndAQuickOneTwo) {
  Narrow();
  EXPECT_EQ(Enter(5), 0u);
  window_.Forget(&calls_[0]);
  Leave(1, kSlow);
  EXPECT_EQ(calls_[1].has_turn, true);
  EXPECT_EQ(calls_[2].has_turn, std::nullopt);
  Leave(1, kQuick);
  EXPECT_EQ(calls_[3].has_turn, true);
  EXPECT_EQ(calls_[4].has_turn, std::nullopt);
  EXPECT_EQ(calls_[0].has_turn, std::nullopt);
}

TEST_F(CallWindowTest, TheNewestGoesFirstOnceTheOldestHasUsedHalfOfItsTime) {
  Narrow();
  Enter(1);
  now_ += std::chrono::milliseconds(1500);
  Enter(1);
  Leave(1, kSlow);
  EXPECT_EQ(calls_[0].has_turn, std::nullopt);
  EXPECT_EQ(calls_[1].has_turn, true);
}

TEST_F(CallWindowTest, ACallIsRefusedAfterFiveSixthsOfItsTime) {
  Narrow();
  Enter(1);
  window_.Review(now_ + std::chrono::milliseconds(2499));
  EXPECT_EQ(calls_[0].has_turn, std::nullopt);
  window_.Review(now_ + std::chrono::milliseconds(2500));
  EXPECT_EQ(calls_[0].has_turn, false);
  Leave(CallWindow::kSizeMin, kSlow);
  EXPECT_TRUE(window_.is_idle());
}

TEST_F(CallWindowTest, QuickAnswersOpenItAgain) {
  Narrow();
  for (size_t i = 0; i < CallWindow::kFloodCalls + 1; ++i) {
    Leave(1, kQuick);
    Enter(1);
  }
  EXPECT_EQ(Enter(10'000), 10'000u);
}

}  // namespace
}  // namespace rasputin::server
