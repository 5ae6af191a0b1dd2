// Implements how the threads of worker_pool.h claim tasks, sleep and wake each other.

#include "server/os/background/worker_pool.h"

#include <glog/logging.h>
#include <pthread.h>

#include <algorithm>
#include <chrono>
#include <string>

namespace rasputin::server {
namespace {

// A sleep and a wake-up cost about as much as this.
constexpr std::chrono::microseconds kSpinMax(20);

// Returns whether `condition` came true within a short spin.
bool SpinUntil(absl::FunctionRef<bool()> condition) {
  if (condition()) return true;
  const auto end = std::chrono::steady_clock::now() + kSpinMax;
  while (std::chrono::steady_clock::now() < end) {
#if defined(__x86_64__)
    __builtin_ia32_pause();
#endif
    if (condition()) return true;
  }
  return false;
}

}  // namespace

WorkerPool::WorkerPool(size_t threads) {
  CHECK_GE(threads, 1u);
  for (size_t i = 1; i < threads; ++i) workers_.emplace_back([this, i] { Work(i); });
}

WorkerPool::~WorkerPool() {
  {
    std::lock_guard<std::mutex> lock(mutex_);
    stopping_ = true;
  }
  forked_.notify_all();
  for (std::thread& worker : workers_) worker.join();
}

void WorkerPool::ForEach(size_t count, absl::FunctionRef<void(size_t)> task) {
  CHECK_EQ(unfinished_.load(), 0u) << "a task has forked";
  if (count < 2 || workers_.empty()) {
    for (size_t i = 0; i < count; ++i) task(i);
    return;
  }
  offered_.fetch_add(count, std::memory_order_relaxed);
  task_ = &task;
  count_ = count;
  unfinished_ = count;
  {
    std::lock_guard<std::mutex> lock(mutex_);
    unclaimed_ = count;
  }
  for (size_t i = std::min(count - 1, workers_.size()); i > 0; --i) forked_.notify_one();
  taken_.fetch_add(count - RunTasks(), std::memory_order_relaxed);
  const auto all_ended = [this] { return unfinished_ == 0; };
  if (SpinUntil(all_ended)) return;
  std::unique_lock<std::mutex> lock(mutex_);
  joined_.wait(lock, all_ended);
}

// A worker may read `left` during one fork and succeed with it during a later one. It then holds a
// task of the later fork, and reads what belongs to that.
size_t WorkerPool::RunTasks() {
  size_t ran = 0;
  for (size_t left = unclaimed_; left > 0;) {
    if (!unclaimed_.compare_exchange_weak(left, left - 1)) continue;
    (*task_)(count_ - left);
    ++ran;
    --unfinished_;
    left = unclaimed_;
  }
  return ran;
}

void WorkerPool::Work(size_t number) {
  pthread_setname_np(pthread_self(), ("worker-" + std::to_string(number)).c_str());
  while (true) {
    {
      std::unique_lock<std::mutex> lock(mutex_);
      forked_.wait(lock, [this] { return stopping_ || unclaimed_ > 0; });
      if (stopping_) return;
    }
    // The forks of one turn often follow each other closely.
    while (RunTasks() > 0) {
      if (unfinished_ == 0) {
        // The lock keeps the signal from falling between the caller's check and its sleep.
        std::lock_guard<std::mutex> lock(mutex_);
        joined_.notify_one();
      }
      SpinUntil([this] { return unclaimed_ > 0; });
    }
  }
}

}  // namespace rasputin::server
