// Tests the order, the waits and the cancellation of tasks, in virtual time.

#include "server/front/tasks/task.h"

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "server/front/tasks/semaphore.h"
#include "server/front/tasks/single_flight.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {
namespace {

using std::chrono::milliseconds;

Instant At(int ms) { return Instant() + milliseconds(ms); }

// The lambdas of the tests have names, so that they outlive their tasks.
class Tasks : public testing::Test {
 protected:
  void RunUntil(int ms) {
    scheduler_.Run({At(ms_), At(ms_), 0});
    while (ms_ < ms) RunUntil(++ms_);
  }
  void Note(const std::string& word) { notes_ += word + std::to_string(ms_) + " "; }

  Task<> NoteAfter(int ms, std::string word) {
    const std::shared_ptr<int> held = token_;
    co_await scheduler_.Sleep(milliseconds(ms));
    Note(word);
  }
  Task<std::unique_ptr<int>> Number(int ms) {
    co_await NoteAfter(ms, "n");
    co_return std::make_unique<int>(ms);
  }
  Task<std::vector<std::unique_ptr<int>>> Numbers(size_t at_once) {
    std::vector<Task<std::unique_ptr<int>>> tasks;
    for (const int ms : {5, 1, 2}) tasks.push_back(Number(ms));
    return WhenAll(&scheduler_, std::move(tasks), at_once);
  }
  bool NothingIsLeft() const {
    return token_.use_count() == 1 && group_.size() == 0 &&
           scheduler_.NextDeadline() == Instant::max();
  }

  int ms_ = 0;
  std::string notes_;
  const std::shared_ptr<int> token_ = std::make_shared<int>();
  Scheduler scheduler_;
  TaskGroup group_{&scheduler_};
};

TEST_F(Tasks, ContinueInTheOrderOfTheirTimesAndThenOfTheirWaits) {
  group_.Spawn(NoteAfter(2, "a"));
  group_.Spawn(NoteAfter(1, "b"));
  group_.Spawn(NoteAfter(2, "c"));
  EXPECT_EQ(scheduler_.NextDeadline(), Instant::min());
  RunUntil(0);
  EXPECT_EQ(scheduler_.NextDeadline(), At(1));
  RunUntil(2);
  EXPECT_EQ(notes_, "b1 a2 c2 ");
  EXPECT_TRUE(NothingIsLeft());
}

TEST_F(Tasks, ALongLoopOfThoseThatEndAtOnceNeedsNoStack) {
  int sum = 0;
  const auto one = []() -> Task<int> { co_return 1; };
  const auto add = [&]() -> Task<> {
    for (int i = 0; i < 1'000'000; ++i) sum += co_await one();
  };
  group_.Spawn(add());
  RunUntil(0);
  EXPECT_EQ(sum, 1'000'000);
}

TEST_F(Tasks, SeveralKeepTheirOrderAndTheirLimit) {
  std::optional<std::vector<std::unique_ptr<int>>> all;
  group_.Spawn(StoreResult(Numbers(2), &all));
  RunUntil(5);
  EXPECT_EQ(notes_, "n1 n3 n5 ");
  EXPECT_EQ(*all.value()[0] * 100 + *all.value()[1] * 10 + *all.value()[2], 512);
}

TEST_F(Tasks, ADeadlineCancelsOnlyALateOneAndLeavesNoTimer) {
  const auto limit = [&](int deadline_ms, int ms) -> Task<> {
    const auto number = co_await WithDeadline(&scheduler_, At(deadline_ms), Number(ms));
    Note(number.has_value() ? "done" : "late");
  };
  group_.Spawn(limit(100, 1));
  group_.Spawn(limit(2, 100));
  RunUntil(2);
  EXPECT_EQ(notes_, "n1 done1 late2 ");
  EXPECT_TRUE(NothingIsLeft());
}

TEST_F(Tasks, CancellingAtAnyStepLeavesNothing) {
  const auto nested = [&]() -> Task<> {
    co_await WithDeadline(&scheduler_, At(1000), Numbers(2));
    co_await Numbers(1);
  };
  for (int steps = -1; steps < 15; ++steps) {
    group_.Spawn(nested());
    if (steps >= 0) RunUntil(ms_ + steps);
    group_.Cancel();
    EXPECT_TRUE(NothingIsLeft()) << steps;
  }
}

TEST_F(Tasks, OneThatCancelsItsParentGoesOnOnlyUntilItWaits) {
  const auto child = [&]() -> Task<> {
    group_.Cancel();
    group_.Spawn(NoteAfter(0, "successor"));
    Note("child");
    co_await NoteAfter(0, "never");
  };
  const auto sibling = [&]() -> Task<> { co_return Note("never"); };
  const auto parent = [&]() -> Task<> {
    TaskGroup children(&scheduler_);
    children.Spawn(child());
    children.Spawn(sibling());
    co_await children.Join();
    Note("never");
  };
  group_.Spawn(parent());
  RunUntil(1);
  EXPECT_EQ(notes_, "child0 successor0 ");
  EXPECT_TRUE(NothingIsLeft());
}

TEST_F(Tasks, OneMayCancelItsGroupAndEnd) {
  const auto last = [&]() -> Task<> { co_return group_.Cancel(); };
  group_.Spawn(NoteAfter(0, "never"));
  group_.Spawn(last());
  RunUntil(1);
  EXPECT_EQ(notes_, "");
  EXPECT_TRUE(NothingIsLeft());
}

TEST_F(Tasks, WorkInAnotherGroupOutlivesItsCaller) {
  TaskGroup lasting(&scheduler_);
  const auto work = [&](Promise<int> done) -> Task<> {
    co_await NoteAfter(2, "work");
    done.Set(1);
  };
  const auto caller = [&]() -> Task<> {
    const Promise<int> done(&scheduler_);
    lasting.Spawn(work(done));
    co_await done.Take();
    Note("never");
  };
  group_.Spawn(caller());
  RunUntil(1);
  group_.Cancel();
  RunUntil(3);
  EXPECT_EQ(notes_, "work2 ");
}

TEST_F(Tasks, ACallbackMayComeBeforeOrAfterTheWaitAndRunsNoTask) {
  for (const bool waits : {false, true}) {
    const Promise<int> callback(&scheduler_);
    std::optional<int> value;
    group_.Spawn(StoreResult(callback.Get(), &value));
    if (waits) RunUntil(0);
    callback(ClockReading(), 7);
    EXPECT_FALSE(value.has_value());
    RunUntil(0);
    EXPECT_EQ(value, 7);
  }
}

TEST_F(Tasks, AConditionWakesOnlyThoseThatWaitAndMayEndBeforeThem) {
  auto condition = std::make_unique<Condition>(&scheduler_);
  const auto wait = [&](int deadline_ms) -> Task<> {
    const bool notified = co_await condition->Wait(At(deadline_ms));
    Note(notified ? "woken" : "late");
  };
  for (const int deadline_ms : {1, 9, 9}) group_.Spawn(wait(deadline_ms));
  RunUntil(2);
  group_.Spawn(wait(4));
  condition->NotifyAll();
  RunUntil(3);
  condition.reset();
  RunUntil(4);
  EXPECT_EQ(notes_, "late1 woken2 woken2 late4 ");
  EXPECT_TRUE(NothingIsLeft());
}

TEST_F(Tasks, PeekAtAPromiseUntilTheirDeadline) {
  const Promise<int> promise(&scheduler_);
  const auto peek = [&]() -> Task<> {
    for (const int deadline : {1, 9, 9}) {
      const int* value = co_await promise.Peek(At(deadline));
      Note(value == nullptr ? "late" : std::to_string(*value) + "at");
    }
  };
  group_.Spawn(peek());
  RunUntil(2);
  promise.Set(7);
  RunUntil(2);
  EXPECT_EQ(notes_, "late1 7at2 7at2 ");
}

TEST_F(Tasks, AShieldedOneGoesOnWithoutItsCaller) {
  TaskGroup callers(&scheduler_);
  callers.Spawn(Shield(&group_, Number(2)));
  RunUntil(1);
  callers.Cancel();
  EXPECT_EQ(scheduler_.tasks(), 1u);
  RunUntil(2);
  EXPECT_EQ(notes_, "n2 ");
  EXPECT_TRUE(NothingIsLeft());
}

TEST_F(Tasks, AWakeupIsKeptUntilOneLooks) {
  Wakeup wakeup(&scheduler_);
  const auto look = [&]() -> Task<> {
    while (co_await wakeup.Wait(At(3))) Note("woken");
    Note("late");
  };
  wakeup.Raise();
  wakeup.Raise();
  group_.Spawn(look());
  RunUntil(1);
  wakeup.Raise();
  RunUntil(3);
  EXPECT_EQ(notes_, "woken0 woken1 late3 ");
}

TEST_F(Tasks, GetPermitsInOrderAndGiveThemBackWhenCancelled) {
  Semaphore semaphore(&scheduler_, 1);
  const auto work = [&](std::string name, int deadline) -> Task<> {
    const Semaphore::Permit permit = co_await semaphore.Acquire(At(deadline));
    Note(permit == nullptr ? "late" : name);
    if (permit != nullptr) co_await scheduler_.Sleep(milliseconds(5));
  };
  TaskGroup cancelled(&scheduler_);
  cancelled.Spawn(work("a", 99));
  cancelled.Spawn(work("b", 99));
  group_.Spawn(work("c", 99));
  group_.Spawn(work("d", 4));
  group_.Spawn(work("e", 99));
  RunUntil(2);
  cancelled.Cancel();
  RunUntil(12);
  EXPECT_EQ(notes_, "a0 c2 late4 e7 ");
  EXPECT_TRUE(NothingIsLeft());
}

TEST_F(Tasks, ShareOneFlightThatOutlivesTheirDeadlines) {
  SingleFlight<int, std::unique_ptr<int>> flights(&group_);
  const auto ask = [&](int ms, int deadline) -> Task<> {
    const auto result = co_await flights.Join(7, Number(ms), At(deadline));
    Note(result == nullptr ? "late" : std::to_string(**result) + "at");
  };
  group_.Spawn(ask(3, 1));
  group_.Spawn(ask(9, 99));
  RunUntil(3);
  group_.Spawn(ask(2, 99));
  RunUntil(5);
  EXPECT_EQ(notes_, "late1 n3 3at3 n5 2at5 ");
  EXPECT_TRUE(NothingIsLeft());
}

TEST_F(Tasks, BackoffDoublesUpToItsLimitAndGivesUpBeforeTheDeadline) {
  const auto attempts = [&]() -> Task<> {
    Backoff backoff(&scheduler_, milliseconds(1), milliseconds(4));
    for (bool has_time = true; has_time;) {
      Note("try");
      has_time = co_await backoff.Wait(At(15));
    }
    Note("end");
  };
  group_.Spawn(attempts());
  RunUntil(20);
  EXPECT_EQ(notes_, "try0 try1 try3 try7 try11 end11 ");
}

}  // namespace
}  // namespace rasputin::server
