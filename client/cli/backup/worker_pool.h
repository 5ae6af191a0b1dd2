// Runs jobs on a bounded number of threads, in the order of their arrival.
//
// The destructor waits for the running jobs, and drops the others. One thread adds jobs.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_WORKER_POOL_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_WORKER_POOL_H_

#include <condition_variable>
#include <cstddef>
#include <deque>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

namespace rasputin::client::backup {

class WorkerPool {
 public:
  explicit WorkerPool(size_t threads_max, const char* name = "backup-job")
      : threads_max_(threads_max), name_(name) {}
  ~WorkerPool();

  template <typename Job>
  auto Add(Job job) {
    const auto task = std::make_shared<std::packaged_task<decltype(job())()>>(std::move(job));
    auto result = task->get_future();
    Enqueue([task] { (*task)(); });
    return result;
  }

 private:
  void Enqueue(std::function<void()> job);
  void Work();

  const size_t threads_max_;
  const char* const name_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<std::function<void()>> jobs_;
  size_t idle_ = 0;
  bool ended_ = false;
  std::vector<std::future<void>> threads_;
};

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_WORKER_POOL_H_
