// The threads on which a turn forks into tasks and joins them again.
//
// The caller takes tasks too, and waits only for tasks that have begun. So a worker that is asleep
// or has no processor delays nothing. Any thread may call the accessors.

#ifndef RASPUTIN_SERVER_OS_BACKGROUND_WORKER_POOL_H_
#define RASPUTIN_SERVER_OS_BACKGROUND_WORKER_POOL_H_

#include <atomic>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <thread>
#include <vector>

#include "absl/functional/function_ref.h"
#include "kv/engine/workers.h"

namespace rasputin::server {

class WorkerPool final : public kv::Workers {
 public:
  // `threads` is at least 1 and includes the caller. The others are called worker-N.
  explicit WorkerPool(size_t threads);
  ~WorkerPool() override;

  // Tasks begin in the order of their numbers.
  void ForEach(size_t count, absl::FunctionRef<void(size_t)> task) override;
  size_t threads() const override { return workers_.size() + 1; }

  // These count the tasks that were offered to the workers, and those that the workers took.
  uint64_t tasks_offered() const { return offered_.load(std::memory_order_relaxed); }
  uint64_t tasks_taken() const { return taken_.load(std::memory_order_relaxed); }

 private:
  // Runs tasks until none is left to begin, and returns how many it ran.
  size_t RunTasks();
  void Work(size_t number);

  // A thread may read these two only between claiming a task and reporting its end.
  const absl::FunctionRef<void(size_t)>* task_ = nullptr;
  size_t count_ = 0;

  std::atomic<size_t> unclaimed_{0};
  std::atomic<size_t> unfinished_{0};
  std::atomic<uint64_t> offered_{0};
  std::atomic<uint64_t> taken_{0};

  std::mutex mutex_;
  std::condition_variable forked_;
  std::condition_variable joined_;
  bool stopping_ = false;
  std::vector<std::thread> workers_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_OS_BACKGROUND_WORKER_POOL_H_
