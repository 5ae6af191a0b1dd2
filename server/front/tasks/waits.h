// Lets a task wait for a callback, for several tasks, until a deadline, and between attempts.
//
// Cancelling the waiting task also cancels the tasks that it waits for here. Nothing here is
// thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_TASKS_WAITS_H_
#define RASPUTIN_SERVER_FRONT_TASKS_WAITS_H_

#include <glog/logging.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "server/front/tasks/condition.h"
#include "server/front/tasks/scheduler.h"
#include "server/front/tasks/task.h"
#include "server/front/tasks/task_group.h"

namespace rasputin::server {

// A callback whose value one task awaits. Copies share the value, and may outlive that task.
template <typename T>
class Promise {
 private:
  struct State {
    explicit State(Scheduler* scheduler) : kept(scheduler) {}
    Condition kept;
    std::optional<T> value;
  };

 public:
  struct [[nodiscard]] Peeker : Condition::Waiter {
    Peeker(State* state, Instant deadline) : Waiter(&state->kept, deadline), value(&state->value) {}
    bool await_ready() const { return value->has_value(); }
    T* await_resume() const { return value->has_value() ? &**value : nullptr; }

    std::optional<T>* const value;
  };
  struct [[nodiscard]] Taker : Peeker {
    using Peeker::Peeker;
    T await_resume() const { return std::move(*this->value).value(); }
  };

  explicit Promise(Scheduler* scheduler) : state_(std::make_shared<State>(scheduler)) {}

  void operator()(const ClockReading&, T&& value) const { Set(std::move(value)); }
  template <typename Value = T>
  void Set(Value&& value) const {
    CHECK(!state_->value.has_value()) << "a promise is kept once";
    state_->value.emplace(std::forward<Value>(value));
    state_->kept.NotifyAll();
  }
  // Await the results of these two at once, while this object exists. The first gives the value.
  // The second gives a pointer to it, or null if the deadline came first.
  Taker Take() const { return Taker(state_.get(), Instant::max()); }
  Peeker Peek(Instant deadline) const { return Peeker(state_.get(), deadline); }
  // Does what Take does as a task, which costs more.
  Task<T> Get() const { return Await(*this); }

 private:
  static Task<T> Await(Promise promise) { co_return co_await promise.Take(); }

  std::shared_ptr<State> state_;
};

template <typename T>
Task<> KeepPromise(Task<T> task, Promise<T> promise) {
  promise.Set(co_await task);
}

// Runs the task in `owner`, where it goes on even if whoever awaits the result is cancelled. So the
// task must not borrow anything from that caller.
template <typename T>
Task<T> Shield(TaskGroup* owner, Task<T> task) {
  const Promise<T> promise(owner->scheduler());
  owner->SpawnFor(owner->scheduler()->call(), KeepPromise(std::move(task), promise));
  return promise.Get();
}

// Lets a TaskGroup run a task that has a result.
template <typename T>
Task<> StoreResult(Task<T> task, std::optional<T>* result) {
  result->emplace(co_await task);
}

// Cancels the task at the deadline, and then returns no value.
template <typename T>
Task<std::optional<T>> WithDeadline(Scheduler* scheduler, Instant deadline, Task<T> task) {
  std::optional<T> result;
  TaskGroup group(scheduler);
  group.Spawn(StoreResult(std::move(task), &result));
  co_await group.Join(deadline);
  co_return std::move(result);
}

// Runs at most `at_once` tasks side by side, and returns the results in the order of the tasks.
template <typename T>
Task<std::vector<T>> WhenAll(Scheduler* scheduler, std::vector<Task<T>> tasks,
                             size_t at_once = SIZE_MAX) {
  CHECK_GT(at_once, 0u);
  std::vector<std::optional<T>> stored(tasks.size());
  TaskGroup group(scheduler);
  for (size_t i = 0; i < tasks.size(); ++i) {
    if (group.size() >= at_once) co_await group.AwaitAtMost(at_once - 1);
    group.Spawn(StoreResult(std::move(tasks[i]), &stored[i]));
  }
  co_await group.Join();
  std::vector<T> results;
  results.reserve(stored.size());
  for (std::optional<T>& one : stored) results.push_back(*std::move(one));
  co_return std::move(results);
}

// Makes pauses that double from `first` to `longest`.
class Backoff {
 public:
  Backoff(Scheduler* scheduler, Duration first, Duration longest)
      : scheduler_(scheduler), next_(first), longest_(longest) {
    CHECK(Duration() < first && first <= longest);
  }

  // Returns false at once if no time would be left for another attempt.
  Task<bool> Wait(Instant deadline = Instant::max()) {
    const Instant until = scheduler_->now().boot + next_;
    if (until >= deadline) co_return false;
    next_ = std::min(2 * next_, longest_);
    co_await scheduler_->SleepUntil(until);
    co_return true;
  }

 private:
  Scheduler* const scheduler_;
  Duration next_;
  const Duration longest_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_TASKS_WAITS_H_
