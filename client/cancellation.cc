// See cancellation.h.

#include "client/cancellation.h"

#include <algorithm>
#include <thread>
#include <utility>

namespace rasputin::client {

Cancellation::Hook::Hook(const Cancellation* source, std::function<void()> action)
    : source_(source) {
  if (source_ == nullptr) return;
  const std::lock_guard<std::mutex> lock(source_->mutex_);
  if (source_->cancelled_) action();
  place_ = source_->actions_.insert(source_->actions_.end(), std::move(action));
}

Cancellation::Hook::~Hook() {
  if (source_ == nullptr) return;
  const std::lock_guard<std::mutex> lock(source_->mutex_);
  source_->actions_.erase(place_);
}

void Cancellation::Cancel() {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (std::exchange(cancelled_, true)) return;
  for (const auto& action : actions_) action();
  changed_.notify_all();
}

bool Cancellation::cancelled() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return cancelled_;
}

bool Cancellation::Await(std::chrono::steady_clock::time_point until) const {
  std::unique_lock<std::mutex> lock(mutex_);
  return changed_.wait_until(lock, until, [this] { return cancelled_; });
}

bool WaitOptions::Pause(std::chrono::nanoseconds time) const {
  const auto end = std::min(until, std::chrono::steady_clock::now() + time);
  if (cancellation == nullptr) {
    std::this_thread::sleep_until(end);
  } else {
    cancellation->Await(end);
  }
  return !IsOver();
}

}  // namespace rasputin::client
