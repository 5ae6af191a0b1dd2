// Runs the tasks of one front end, one at a time and in a deterministic order.
//
// Tasks run only within Run, so starting or waking one never calls back. Woken tasks continue in
// the order of their waking, and then sleepers in the order of their times. The scheduler must
// outlive its tasks. Nothing here is thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_TASKS_SCHEDULER_H_
#define RASPUTIN_SERVER_FRONT_TASKS_SCHEDULER_H_

#include <coroutine>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>

#include "consensus/core/types.h"
#include "server/front/tasks/ring.h"

namespace rasputin::server {

using consensus::ClockReading;
using consensus::Duration;
using consensus::Instant;

class TaskGroup;

class Scheduler {
 public:
  // A step that the scheduler takes later, unless the object is destroyed first.
  class Timer {
   public:
    explicit Timer(Scheduler* scheduler) : scheduler_(scheduler) {}
    Timer(const Timer&) = delete;
    Timer& operator=(const Timer&) = delete;
    virtual ~Timer() { Clear(); }

    // Each of these replaces an earlier setting. Instant::max() never comes.
    void Set(Instant at);
    void SetReady() { Set(Instant::min()); }
    void SetBeforeAllOthers();
    void Clear();

   protected:
    Scheduler* const scheduler_;

   private:
    friend class Scheduler;
    using Queue = std::map<std::pair<Instant, int64_t>, Timer*>;

    // It may destroy the object.
    virtual void Fire() = 0;

    Ring<Timer>::Link ready_{this};
    std::optional<Queue::iterator> entry_;
  };

  // Suspends the task that awaits it, even if the time has passed.
  class [[nodiscard]] Pause : public Timer {
   public:
    Pause(Scheduler* scheduler, Instant until) : Timer(scheduler), until_(until) {}

    bool await_ready() const { return false; }
    void await_suspend(std::coroutine_handle<> task);
    void await_resume() const {}

   private:
    void Fire() override { scheduler_->Resume(task_, group_, call_); }

    const Instant until_;
    std::coroutine_handle<> task_;
    const TaskGroup* group_ = nullptr;
    uint64_t call_ = 0;
  };

  Scheduler() = default;
  Scheduler(const Scheduler&) = delete;
  Scheduler& operator=(const Scheduler&) = delete;
  ~Scheduler();

  // Takes all steps that are due, including those that they cause. Returns true if there were any.
  bool Run(const ClockReading& now);
  Instant NextDeadline() const;
  // Counts the tasks in all groups.
  size_t tasks() const { return tasks_; }

  // Only a task may ask, because the time is stale between two calls of Run.
  const ClockReading& now() const;
  Pause SleepUntil(Instant until) { return {this, until}; }
  Pause Sleep(Duration duration) { return {this, now().boot + duration}; }

  // The tasks of a client's call share a number, which the groups that they create pass on. All
  // other tasks have UINT64_MAX, and cannot set it. It becomes RangeCall::renames.
  uint64_t stamp() const;
  void SetStamp(uint64_t stamp);
  // Returns the id of the call that the running task serves, or 0. The groups that the task
  // creates pass it on, and so does Shield.
  uint64_t call() const { return call_; }

 private:
  friend class TaskGroup;

  void Resume(std::coroutine_handle<> task, const TaskGroup* group, uint64_t call);

  ClockReading now_;
  Ring<Timer> ready_;
  Timer::Queue queue_;  // It has the timers that wait for a time.
  int64_t sequence_ = 0;
  size_t tasks_ = 0;
  const TaskGroup* running_ = nullptr;  // The running task belongs to this group.
  uint64_t call_ = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_TASKS_SCHEDULER_H_
