// Implements the queue and the worker threads of slow_work.h.

#include "server/os/background/slow_work.h"

#include <pthread.h>

#include <string>
#include <utility>

namespace rasputin::server {
namespace {

// Three tasks can be under way at once: a call of Init, an attempt to join, and the call by which
// another node hands this one its identity. The first two wait for the third.
constexpr int kThreads = 3;

}  // namespace

SlowWork::SlowWork() : SlowWork("slow", kThreads) {}

SlowWork::SlowWork(const char* name, int threads) {
  for (int i = 0; i < threads; ++i) {
    threads_.emplace_back([this, own = name + ("-" + std::to_string(i))] { Run(own); });
  }
}

SlowWork::~SlowWork() {
  {
    std::lock_guard<std::mutex> lock(mutex_);
    stopping_ = true;
  }
  wake_.notify_all();
  for (std::thread& thread : threads_) thread.join();
}

bool SlowWork::Add(std::function<void()> work) {
  {
    std::lock_guard<std::mutex> lock(mutex_);
    if (stopping_ || queue_.size() >= kQueuedMax) return false;
    queue_.push_back(std::move(work));
  }
  wake_.notify_one();
  return true;
}

void SlowWork::AddAfter(std::chrono::milliseconds wait, std::function<void()> work) {
  {
    std::lock_guard<std::mutex> lock(mutex_);
    later_.emplace(std::chrono::steady_clock::now() + wait, std::move(work));
  }
  wake_.notify_one();
}

void SlowWork::Run(const std::string& name) {
  pthread_setname_np(pthread_self(), name.c_str());
  while (true) {
    std::function<void()> work;
    {
      std::unique_lock<std::mutex> lock(mutex_);
      while (!stopping_ && queue_.empty()) {
        if (later_.empty()) {
          wake_.wait(lock);
          continue;
        }
        // The time is copied because another worker may erase the entry during the wait.
        const auto due = later_.begin()->first;
        if (due > std::chrono::steady_clock::now()) {
          wake_.wait_until(lock, due);
        } else {
          queue_.push_back(std::move(later_.begin()->second));
          later_.erase(later_.begin());
        }
      }
      if (stopping_) return;
      work = std::move(queue_.front());
      queue_.pop_front();
    }
    work();
  }
}

}  // namespace rasputin::server
