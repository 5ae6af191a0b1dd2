// Limits how many tasks do something at the same time.
//
// Tasks get their permits in the order of their asking. The semaphore must outlive its permits and
// those who wait. It is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_TASKS_SEMAPHORE_H_
#define RASPUTIN_SERVER_FRONT_TASKS_SEMAPHORE_H_

#include <cstddef>
#include <list>
#include <memory>

#include "server/front/tasks/condition.h"
#include "server/front/tasks/task.h"

namespace rasputin::server {

class Semaphore {
 private:
  struct Claim;

 public:
  // Destroying a permit gives it back.
  using Permit = std::unique_ptr<Claim>;

  Semaphore(Scheduler* scheduler, size_t permits) : scheduler_(scheduler), free_(permits) {}

  // Returns null if the deadline came first.
  Task<Permit> Acquire(Instant deadline = Instant::max());

 private:
  struct Claim {
    explicit Claim(Semaphore* owner);
    ~Claim();

    Semaphore* const semaphore;
    const std::list<Claim*>::iterator position;  // It is valid until the claim is granted.
    Condition granted;
    bool is_granted = false;
  };

  void Grant();

  Scheduler* const scheduler_;
  size_t free_;
  std::list<Claim*> waiting_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_TASKS_SEMAPHORE_H_
