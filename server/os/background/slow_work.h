// A small thread pool for work that may block, such as initialising, joining, opening a store and
// calling other nodes.
//
// The threads that serve clients or keep leases never wait for it. The class is thread-safe.

#ifndef RASPUTIN_SERVER_OS_BACKGROUND_SLOW_WORK_H_
#define RASPUTIN_SERVER_OS_BACKGROUND_SLOW_WORK_H_

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <deque>
#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "server/os/background/work_scheduler.h"

namespace rasputin::server {

class SlowWork final : public WorkScheduler {
 public:
  static constexpr size_t kQueuedMax = 64;

  SlowWork();
  // Makes a pool for another purpose. Its threads are called `name`, with a number.
  SlowWork(const char* name, int threads);
  // Waits for the running tasks and drops all others.
  ~SlowWork() override;

  bool Add(std::function<void()> work) override;
  void AddAfter(std::chrono::milliseconds wait, std::function<void()> work) override;
  bool shutting_down() const override { return shutting_down_; }
  // Tells periodic work to end. The threads keep running.
  void BeginShutdown() { shutting_down_ = true; }

 private:
  void Run(const std::string& name);

  std::atomic<bool> shutting_down_{false};
  std::mutex mutex_;
  std::condition_variable wake_;
  std::deque<std::function<void()>> queue_;
  std::multimap<std::chrono::steady_clock::time_point, std::function<void()>> later_;
  bool stopping_ = false;  // The destructor has told the threads to end.
  std::vector<std::thread> threads_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_OS_BACKGROUND_SLOW_WORK_H_
