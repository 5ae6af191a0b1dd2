// See commit_gate.h.

#include "client/internal/commit_gate.h"

#include <algorithm>

namespace rasputin::client {

bool CommitGate::Enter(const WaitOptions& wait, Clock::duration patience) {
  Waiter waiter;
  // The hook takes the mutex, so it must come and go while that is free.
  const Cancellation::Hook hook(wait.cancellation, [&] {
    const std::lock_guard<std::mutex> lock(mutex_);
    waiter.cancelled = true;
    waiter.woken.notify_one();
  });
  std::unique_lock<std::mutex> lock(mutex_);
  if (free_ > 0) {
    --free_;
    return true;
  }
  const Clock::time_point began = Clock::now();
  const auto place = waiters_.insert(waiters_.end(), &waiter);
  while (!waiter.admitted) {
    const Clock::time_point end = std::min(wait.until, std::max(began, last_success_) + patience);
    if (waiter.cancelled || Clock::now() >= end) {
      waiters_.erase(place);
      return false;
    }
    waiter.woken.wait_until(lock, end);
  }
  return true;
}

void CommitGate::Leave(bool succeeded) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (waiters_.empty()) {
    ++free_;
    return;
  }
  if (succeeded) last_success_ = Clock::now();
  waiters_.front()->admitted = true;
  waiters_.front()->woken.notify_one();
  waiters_.pop_front();
}

}  // namespace rasputin::client
