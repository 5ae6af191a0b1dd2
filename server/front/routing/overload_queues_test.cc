// Tests the order and the pace at which calls leave their queues [C-65].

#include "server/front/routing/overload_queues.h"

#include <chrono>
#include <cstdint>
#include <deque>
#include <utility>
#include <vector>

#include "gtest/gtest.h"

namespace rasputin::server {
namespace {

class OverloadQueuesTest : public testing::Test {
 protected:
  using Calls = std::vector<PendingCall*>;

  PendingCall* Add(uint64_t range, kv::Operation operation = kv::Operation::kScan) {
    RangeCall call;
    call.range = RangeId(range);
    call.operation = operation;
    PendingCall& pending = calls_.emplace_back(calls_.size() + 1, std::move(call),
                                               PendingCall::Done(), api::Backoff({}, 1));
    pending.began = now_;
    pending.last_failure = range::Refuse(range::Outcome::kOverloaded);
    queues_.Add(now_, &pending);
    return &pending;
  }

  Instant now_;
  std::deque<PendingCall> calls_;
  OverloadQueues queues_;
};

TEST_F(OverloadQueuesTest, AnAnswerLetsTheOldestCallOfItsRangeAndOperationGo) {
  PendingCall* const other_range = Add(2);
  PendingCall* const other_operation = Add(1, kv::Operation::kSet);
  PendingCall* const first = Add(1);
  PendingCall* const second = Add(1);
  EXPECT_EQ(queues_.OnAnswer(now_, second->call), Calls{first});
  queues_.Add(now_, first);  // It was refused, and keeps its place.
  EXPECT_EQ(queues_.OnAnswer(now_, second->call), Calls{first});
  EXPECT_EQ(queues_.OnAnswer(now_, second->call), Calls{second});
  EXPECT_EQ(queues_.RefusalFor(second->call), nullptr);
  queues_.Remove(other_range);
  queues_.Remove(other_operation);
  EXPECT_TRUE(queues_.empty());
  EXPECT_EQ(queues_.NextDeadline(), Instant::max());
}

TEST_F(OverloadQueuesTest, AQueueSpeedsUpSlowlyAfterARefusalAndQuicklyWithout) {
  for (int i = 0; i < 100; ++i) Add(1);
  const RangeCall& call = calls_[0].call;
  size_t released = 0;
  for (uint32_t i = 0; i < OverloadQueues::kAnswersPerGrowth; ++i)
    released += queues_.OnAnswer(now_, call).size();
  EXPECT_EQ(released, OverloadQueues::kAnswersPerGrowth + 1);
  now_ += OverloadQueues::kCautionTime;
  EXPECT_EQ(queues_.OnAnswer(now_, call).size(), 2u);
  queues_.OnRefusal(now_, call, range::Refuse(range::Outcome::kOverloaded));
  EXPECT_EQ(queues_.OnAnswer(now_, call).size(), 1u);
}

TEST_F(OverloadQueuesTest, OnlyAQueueThatStandsStillSendsAProbe) {
  PendingCall* const still = Add(1);
  Add(2);
  const PendingCall* const moving = Add(2);
  EXPECT_TRUE(queues_.TakeProbes(now_).empty());
  now_ = queues_.NextDeadline();
  queues_.OnAnswer(now_, moving->call);
  EXPECT_EQ(queues_.TakeProbes(now_), Calls{still});
  EXPECT_GT(queues_.NextDeadline(), now_);
}

TEST_F(OverloadQueuesTest, AWaitLeavesAThirdOfTheTimeAndLastsTwoSecondsAtMost) {
  PendingCall* const pending = Add(1);
  pending->call.deadline = now_ + std::chrono::milliseconds(300);
  EXPECT_EQ(OverloadQueues::EndOfWait(*pending), now_ + std::chrono::milliseconds(200));
  pending->call.deadline = now_ + std::chrono::minutes(1);
  EXPECT_EQ(OverloadQueues::EndOfWait(*pending), now_ + std::chrono::seconds(2));
}

TEST_F(OverloadQueuesTest, LeasesAndCommitsNeverWait) {
  EXPECT_TRUE(OverloadQueues::Concerns(*Add(1, kv::Operation::kLogAppend)));
  for (const kv::Operation operation : {kv::Operation::kClientLeaseRead, kv::Operation::kPrepare,
                                        kv::Operation::kKeyspaceLeaseRead}) {
    EXPECT_FALSE(OverloadQueues::Concerns(*Add(1, operation)));
  }
}

}  // namespace
}  // namespace rasputin::server
