// A WorkScheduler for tests that runs tasks on the test's own thread, in virtual time.
//
// Nothing runs until the test calls Advance. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_OS_BACKGROUND_TESTING_MANUAL_SCHEDULER_H_
#define RASPUTIN_SERVER_OS_BACKGROUND_TESTING_MANUAL_SCHEDULER_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <utility>

#include "server/os/background/work_scheduler.h"

namespace rasputin::server {

class ManualScheduler final : public WorkScheduler {
 public:
  bool Add(std::function<void()> work) override {
    if (!full) tasks_.emplace(elapsed_, std::move(work));
    return !full;
  }
  void AddAfter(std::chrono::milliseconds wait, std::function<void()> work) override {
    tasks_.emplace(elapsed_ + wait, std::move(work));
  }
  bool shutting_down() const override { return shutdown; }

  // Lets `ms` milliseconds pass, and runs the tasks that become due.
  void Advance(int64_t ms = 0) {
    const std::chrono::milliseconds end = elapsed_ + std::chrono::milliseconds(ms);
    while (!tasks_.empty() && tasks_.begin()->first <= end) {
      const auto task = tasks_.extract(tasks_.begin());
      elapsed_ = task.key();
      task.mapped()();
    }
    elapsed_ = end;
  }
  std::chrono::milliseconds elapsed() const { return elapsed_; }
  bool idle() const { return tasks_.empty(); }

  bool full = false;  // Add refuses all work while this is set.
  bool shutdown = false;

 private:
  std::chrono::milliseconds elapsed_{0};
  std::multimap<std::chrono::milliseconds, std::function<void()>> tasks_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_OS_BACKGROUND_TESTING_MANUAL_SCHEDULER_H_
