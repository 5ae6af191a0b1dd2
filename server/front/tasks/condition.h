// A condition variable for tasks, and a flag that is built on it.
//
// A notification reaches only those who wait already, so a task waits in a loop that tests what it
// wants. If the object is destroyed, they wait until their deadlines. It is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_TASKS_CONDITION_H_
#define RASPUTIN_SERVER_FRONT_TASKS_CONDITION_H_

#include <coroutine>

#include "server/front/tasks/ring.h"
#include "server/front/tasks/scheduler.h"
#include "server/front/tasks/task.h"

namespace rasputin::server {

class Condition {
 public:
  class [[nodiscard]] Waiter : public Scheduler::Pause {
   public:
    Waiter(Condition* condition, Instant deadline);

    bool await_resume() const { return notified_; }

   private:
    friend class Condition;

    Ring<Waiter>::Link link_{this};
    bool notified_ = false;
  };

  explicit Condition(Scheduler* scheduler) : scheduler_(scheduler) {}
  Condition(const Condition&) = delete;
  Condition& operator=(const Condition&) = delete;

  // Await the result at once. It gives false if the deadline came first.
  Waiter Wait(Instant deadline = Instant::max()) { return {this, deadline}; }
  void NotifyAll();

 private:
  Scheduler* const scheduler_;
  Ring<Waiter> waiters_;
};

// A flag that one task waits for. Unlike a notification, it is kept until that task looks.
class Wakeup {
 public:
  explicit Wakeup(Scheduler* scheduler) : raised_(scheduler) {}

  void Raise();
  // Lowers the flag, and waits for it first if necessary. Returns false if the deadline came first.
  Task<bool> Wait(Instant deadline = Instant::max());
  void Lower() { is_raised_ = false; }

 private:
  Condition raised_;
  bool is_raised_ = false;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_TASKS_CONDITION_H_
