// See window.h.

#include "client/internal/streams/window.h"

#include <glog/logging.h>

#include <optional>
#include <utility>

namespace rasputin::client {

Window::Window(size_t operations_max, size_t bytes_max, std::function<void()> wake)
    : operations_max_(operations_max), bytes_max_(bytes_max), wake_(std::move(wake)) {
  CHECK(operations_max > 0 && bytes_max > 0) << "the bounds in PipelineOptions must be positive";
}

void Window::Add(OperationPtr operation, bool in_callback) {
  std::unique_lock<std::mutex> lock(mutex_);
  room_freed_.wait(
      lock, [&] { return in_callback || (operations_ < operations_max_ && bytes_ < bytes_max_); });
  operation->epoch = in_callback ? callback_epoch_ : epoch_;
  ++open_by_epoch_[operation->epoch];
  ++operations_;
  ++added_ever_;
  bytes_ += operation->size_bytes;
  added_.push_back(std::move(operation));
  WakeIfAsleep();
}

void Window::Flush() {
  std::unique_lock<std::mutex> lock(mutex_);
  const uint64_t epoch = epoch_++;
  epoch_finished_.wait(
      lock, [&] { return open_by_epoch_.empty() || open_by_epoch_.begin()->first > epoch; });
}

void Window::Close() {
  const std::lock_guard<std::mutex> lock(mutex_);
  CHECK_EQ(operations_, 0u) << "another thread uses a pipeline that is being destroyed";
  closed_ = true;
  WakeIfAsleep();
}

uint64_t Window::Unfinished() const {
  const uint64_t finished = finished_ever_;  // In this order, the difference is never negative.
  return added_ever_ - finished;
}

void Window::WakeIfAsleep() {
  if (asleep_ && !std::exchange(waking_, true)) wake_();
}

bool Window::Exchange(std::vector<OperationPtr>* added) {
  std::unique_lock<std::mutex> lock(mutex_);
  if (closed_) return false;
  added->swap(added_);
  const size_t epochs = open_by_epoch_.size();
  for (const auto& [epoch, count] : finished_by_epoch_) {
    operations_ -= count;
    if ((open_by_epoch_[epoch] -= count) == 0) open_by_epoch_.erase(epoch);
  }
  bytes_ -= std::exchange(finished_bytes_, 0);
  const bool epoch_finished = open_by_epoch_.size() < epochs;
  lock.unlock();
  if (epoch_finished) epoch_finished_.notify_all();
  if (!finished_by_epoch_.empty()) room_freed_.notify_all();
  finished_by_epoch_.clear();
  return true;
}

void Window::Finish(OperationPtr operation, const absl::StatusOr<kv::v1::PipelineResult*>& result) {
  // A callback takes the response away.
  std::optional<kv::v1::PipelineResult> shared;
  if (!operation->sharers.empty() && result.ok()) shared = **result;
  CallBack(operation.get(), result);
  for (const OperationPtr& sharer : operation->sharers) {
    kv::v1::PipelineResult copy = shared.value_or(kv::v1::PipelineResult());
    CallBack(sharer.get(), result.ok() ? &copy : result);
  }
}

void Window::CallBack(PendingOperation* operation,
                      const absl::StatusOr<kv::v1::PipelineResult*>& result) {
  callback_epoch_ = operation->epoch;
  operation->CallBack(result);
  ++finished_by_epoch_[operation->epoch];
  finished_bytes_ += operation->size_bytes;
  ++finished_ever_;
}

bool Window::BeginSleep() {
  const std::lock_guard<std::mutex> lock(mutex_);
  asleep_ = added_.empty() && finished_by_epoch_.empty() && !closed_;
  return asleep_;
}

void Window::EndSleep(bool woken) {
  const std::lock_guard<std::mutex> lock(mutex_);
  asleep_ = false;
  if (woken) waking_ = false;
}

}  // namespace rasputin::client
