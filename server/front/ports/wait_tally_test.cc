// Checks how waits are grouped and ranked.

#include "server/front/ports/wait_tally.h"

#include <gtest/gtest.h>

#include <chrono>

namespace rasputin::server {
namespace {

using admin::v1::WAITER_TRANSACTION;
using admin::v1::WAITER_WATCH;
using std::chrono::seconds;

TEST(WaitTally, PutsTheLongestHindranceBeforeAnyNumberOfIdleCalls) {
  WaitTally tally;
  tally.Add({WAITER_WATCH, "a change", 2, 0, {}, true}, 5000);
  tally.Add({WAITER_TRANSACTION, "a lock", 2, 7, seconds(1)});
  tally.Add({WAITER_TRANSACTION, "a lock", 2, 8, seconds(2)});
  tally.Add({WAITER_TRANSACTION, "a lock", 2, 7, seconds(3)});
  const auto waits = tally.Worst(2);
  ASSERT_EQ(waits.size(), 2u);
  EXPECT_EQ(waits[0].range_id(), 7u);
  EXPECT_EQ(waits[0].count(), 2u);
  EXPECT_EQ(waits[0].longest_ms(), 3000u);
  EXPECT_EQ(waits[1].range_id(), 8u);
}

TEST(WaitTally, AccountsForCallsThatWereNotExamined) {
  WaitTally tally;
  tally.AddUnexamined(WAITER_TRANSACTION, WaitTally::kExaminedMax);
  tally.AddUnexamined(WAITER_WATCH, WaitTally::kExaminedMax + 5);
  ASSERT_EQ(tally.Worst(10).size(), 1u);
  EXPECT_EQ(tally.Worst(10)[0].count(), 5u);
}

}  // namespace
}  // namespace rasputin::server
