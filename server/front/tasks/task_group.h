// Owns tasks that run side by side, and cancels them when it is destroyed.
//
// The owner of a group decides how long work lives. A group in a coroutine ends with that; work
// that must outlive its caller goes into a group of the part that is responsible for it. Declare a
// group after all that its tasks use. It is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_TASKS_TASK_GROUP_H_
#define RASPUTIN_SERVER_FRONT_TASKS_TASK_GROUP_H_

#include <cstddef>
#include <cstdint>
#include <list>
#include <optional>
#include <utility>

#include "server/front/tasks/condition.h"
#include "server/front/tasks/scheduler.h"
#include "server/front/tasks/task.h"

namespace rasputin::server {

class TaskGroup : private Scheduler::Timer {
 public:
  explicit TaskGroup(Scheduler* scheduler, bool is_of_call = false, uint64_t call = 0);
  // A task must not destroy a group that it runs in, but may cancel it.
  ~TaskGroup() override;

  // The task begins behind those that are ready already.
  void Spawn(Task<> task) { SpawnFor(call_, std::move(task)); }
  // Does the same with a task that serves this call; see Scheduler::call.
  void SpawnFor(uint64_t call, Task<> task);
  template <typename T>
  void Spawn(Task<T> task) {
    Spawn(DropResult(std::move(task)));
  }
  // Destroys all present tasks. If a task calls this, it happens as soon as that waits or ends.
  void Cancel();
  // Waits until at most `size` tasks are left. Returns false if the deadline came first.
  Task<bool> AwaitAtMost(size_t size, Instant deadline = Instant::max());
  Task<bool> Join(Instant deadline = Instant::max()) { return AwaitAtMost(0, deadline); }

  size_t size() const { return members_.size(); }
  Scheduler* scheduler() const { return scheduler_; }

 private:
  friend class Scheduler;

  struct Member : Scheduler::Timer {
    explicit Member(TaskGroup* owner) : Timer(owner->scheduler_), group(owner) {}
    void Fire() override { scheduler_->Resume(task->handle_, group, call); }

    TaskGroup* const group;
    std::optional<Task<>> task;
    uint64_t call = 0;
    bool ended = false;
  };
  using Members = std::list<Member>;

  template <typename T>
  static Task<> DropResult(Task<T> task) {
    co_await task;
  }
  Task<> Supervise(Task<> task, Members::iterator member);
  void End(Members::iterator member);
  // Destroys the ended tasks.
  void Fire() override;

  const bool is_of_call_;
  const uint64_t call_;                  // See Scheduler::call.
  mutable uint64_t stamp_ = UINT64_MAX;  // See Scheduler::stamp.
  Condition shrunk_;
  Members members_;
  Members ended_;  // One of these may still be running.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_TASKS_TASK_GROUP_H_
