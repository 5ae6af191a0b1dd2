// Tests range_window.h against a range that works off a fixed cost in each second.

#include "server/front/transactions/range_window.h"

#include <chrono>

#include "gtest/gtest.h"

namespace rasputin::server {
namespace {

using std::chrono::milliseconds;

// Fills the window again and again, and returns how long the last round has taken.
Duration FillInRounds(int rounds, int64_t cost_per_second, Duration distance, uint64_t leader,
                      RangeWindow* window) {
  Duration took{};
  for (int round = 0; round < rounds; ++round) {
    int64_t held = 0;
    for (; window->HasRoom(2); ++held) window->Take(1);
    took = distance + milliseconds(1000 * held / cost_per_second);
    for (; held > 0; --held) {
      window->OnVote(1, took, leader, /*is_wanted=*/true, 2);
      window->Return(1);
    }
  }
  return took;
}

TEST(RangeWindow, SettlesWhereVotesTakeTheTargetTime) {
  RangeWindow window;
  for (const int64_t speed : {100'000, 5'000, 40'000}) {
    const Duration took = FillInRounds(20, speed, milliseconds(1), 1, &window);
    EXPECT_NEAR(took / milliseconds(1), 200, 10) << speed;
  }
}

TEST(RangeWindow, KeepsALeaderBusyThatHasMovedFarAway) {
  RangeWindow window;
  FillInRounds(20, 50'000, milliseconds(1), 1, &window);
  FillInRounds(40, 50'000, milliseconds(400), 2, &window);
  EXPECT_GT(window.Size(2), 10'000);
}

TEST(RangeWindow, DoublesInEachRoundTripAtAnyDistance) {
  for (const int distance : {1, 100, 200, 400}) {
    RangeWindow window;
    const int64_t at_first = window.Size(2);
    FillInRounds(4, 100'000'000, milliseconds(distance), 1, &window);
    EXPECT_EQ(window.Size(2), 16 * at_first) << distance;
  }
}

TEST(RangeWindow, GrowsOnlyWhileItIsUsedAndFallsWithFailures) {
  RangeWindow window;
  const int64_t at_first = window.Size(2);
  window.Take(1);
  for (int i = 0; i < 1000; ++i) window.OnVote(1, milliseconds(1), 1, /*is_wanted=*/false, 2);
  EXPECT_EQ(window.Size(2), at_first);
  window.OnVote(100, milliseconds(1), 1, /*is_wanted=*/true, 2);
  EXPECT_GT(window.Size(2), at_first);
  window.OnFailure(100);
  EXPECT_EQ(window.Size(2), at_first);
}

TEST(RangeWindow, TakesOneCommitAtATimeAmongManyBusyRanges) {
  RangeWindow window;
  EXPECT_TRUE(window.HasRoom(10'000));
  window.Take(1);
  EXPECT_FALSE(window.HasRoom(10'000));
}

}  // namespace
}  // namespace rasputin::server
