// Implements timer_heap.h.

#include "server/net/transport/timer_heap.h"

#include <utility>

namespace rasputin::server {

void TimerHeap::Set(Timer* timer, consensus::Instant due) {
  const consensus::Instant before = std::exchange(timer->due_, due);
  if (before == due) return;
  if (before == consensus::Instant::max()) {
    timer->slot_ = timers_.size();
    timers_.push_back(timer);
  }
  if (due != consensus::Instant::max()) return Sift(timer, timer->slot_);
  Timer* const last = timers_.back();
  timers_.pop_back();
  if (last != timer) Sift(last, timer->slot_);
}

void TimerHeap::Sift(Timer* timer, size_t slot) {
  const auto exchange_with = [this, &slot](size_t other) {
    timers_[slot] = timers_[other];
    timers_[slot]->slot_ = slot;
    slot = other;
  };
  while (slot > 0 && timer->due_ < timers_[(slot - 1) / 2]->due_) exchange_with((slot - 1) / 2);
  for (size_t child = 2 * slot + 1; child < timers_.size(); child = 2 * slot + 1) {
    if (child + 1 < timers_.size() && timers_[child + 1]->due_ < timers_[child]->due_) ++child;
    if (timer->due_ <= timers_[child]->due_) break;
    exchange_with(child);
  }
  timers_[slot] = timer;
  timer->slot_ = slot;
}

}  // namespace rasputin::server
