// The interface through which the parts of a node run work in the background.
//
// SlowWork implements it with threads, and testing/manual_scheduler.h with virtual time. Tasks may
// block and may run concurrently. They cannot be cancelled, so whatever a task refers to must live
// as long as the scheduler runs tasks. Any thread may call the methods.

#ifndef RASPUTIN_SERVER_OS_BACKGROUND_WORK_SCHEDULER_H_
#define RASPUTIN_SERVER_OS_BACKGROUND_WORK_SCHEDULER_H_

#include <chrono>
#include <functional>

namespace rasputin::server {

class WorkScheduler {
 public:
  virtual ~WorkScheduler() = default;

  // Queues `work`. Returns false and drops it if the queue is full.
  virtual bool Add(std::function<void()> work) = 0;
  // Runs `work` after `wait` has passed. This is never refused.
  virtual void AddAfter(std::chrono::milliseconds wait, std::function<void()> work) = 0;
  // Returns whether the node is shutting down. Tasks still run, so that calls get their answers,
  // but periodic work must end.
  virtual bool shutting_down() const = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_OS_BACKGROUND_WORK_SCHEDULER_H_
