// A condition variable for tasks.
//
// A notification reaches only those who wait already, so a task waits in a loop that tests what it
// wants. If the object is destroyed, they wait until their deadlines. It is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_TASKS_CONDITION_H_
#define RASPUTIN_SERVER_FRONT_TASKS_CONDITION_H_

#include <coroutine>
#include <list>

#include "server/front/tasks/scheduler.h"

namespace rasputin::server {

class Condition {
 public:
  class [[nodiscard]] Waiter : public Scheduler::Pause {
   public:
    Waiter(Condition* condition, Instant deadline);
    ~Waiter() override;

    bool await_resume() const { return notified_; }

   private:
    friend class Condition;

    Condition* condition_;  // This is null once the waiter has left its list.
    std::list<Waiter*>::iterator position_;
    bool notified_ = false;
  };

  explicit Condition(Scheduler* scheduler) : scheduler_(scheduler) {}
  Condition(const Condition&) = delete;
  Condition& operator=(const Condition&) = delete;
  ~Condition();

  // Await the result at once. It gives false if the deadline came first.
  Waiter Wait(Instant deadline = Instant::max()) { return {this, deadline}; }
  void NotifyAll();

 private:
  Scheduler* const scheduler_;
  std::list<Waiter*> waiters_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_TASKS_CONDITION_H_
