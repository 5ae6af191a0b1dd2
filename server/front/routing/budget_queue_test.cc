// Checks in which order a queue serves its callers, and that no share is lost.

#include "server/front/routing/budget_queue.h"

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <map>
#include <utility>

#include "server/front/tasks/task_group.h"

namespace rasputin::server {
namespace {

class BudgetQueueTest : public testing::Test {
 protected:
  Task<> Take(uint64_t amount, CallId call, Instant deadline = Instant::max()) {
    BudgetQueue::Share share = co_await queue_.Take(amount, call, deadline);
    shares_[call] = std::move(share);
  }
  void Settle() { scheduler_.Run(now_); }

  ClockReading now_;
  Scheduler scheduler_;
  BudgetQueue queue_{&scheduler_, 10};
  std::map<CallId, BudgetQueue::Share> shares_;
  TaskGroup tasks_{&scheduler_};
};

TEST_F(BudgetQueueTest, TheOldestCallComesFirstHoweverLargeItIs) {
  BudgetQueue::Share first = queue_.TryTake(10);
  tasks_.Spawn(Take(1, 3));
  tasks_.Spawn(Take(50, 2));
  Settle();
  EXPECT_TRUE(first.IsWanted());
  EXPECT_TRUE(shares_.empty());
  first.Resize(9);
  EXPECT_FALSE(queue_.TryTake(1));
  Settle();
  ASSERT_EQ(shares_.size(), 1u);
  EXPECT_TRUE(shares_.at(2));
  shares_.clear();
  Settle();
  EXPECT_TRUE(shares_.at(3));
}

TEST_F(BudgetQueueTest, WhoeverLeavesKeepsNothing) {
  BudgetQueue::Share first = queue_.TryTake(10);
  tasks_.Spawn(Take(10, 1, now_.boot + std::chrono::seconds(1)));
  tasks_.Spawn(Take(10, 2));
  tasks_.Spawn(Take(10, 3));
  Settle();
  now_.boot += std::chrono::seconds(1);
  Settle();
  EXPECT_FALSE(shares_.at(1));
  first = BudgetQueue::Share();
  tasks_.Cancel();  // One of the two has got its share, but does not know that yet.
  EXPECT_TRUE(queue_.TryTake(10));
}

}  // namespace
}  // namespace rasputin::server
