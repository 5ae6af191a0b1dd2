// Implements timer_heap.h.

#include "server/net/transport/timer_heap.h"

#include <utility>

namespace rasputin::server {

void TimerHeap::Set(Timer* timer, consensus::Instant due) {
  const consensus::Instant before = std::exchange(timer->due_, due);
  if (before == due) return;
  if (before == consensus::Instant::max()) {
    timer->slot_ = timers_.size();
    timers_.push_back({due, timer});
  }
  if (due != consensus::Instant::max()) return Sift({due, timer}, timer->slot_);
  const Entry last = timers_.back();
  timers_.pop_back();
  if (last.timer != timer) Sift(last, timer->slot_);
}

void TimerHeap::Sift(Entry entry, size_t slot) {
  const auto exchange_with = [this, &slot](size_t other) {
    timers_[slot] = timers_[other];
    timers_[slot].timer->slot_ = slot;
    slot = other;
  };
  while (slot > 0 && entry.due < timers_[(slot - 1) / 2].due) exchange_with((slot - 1) / 2);
  for (size_t child = 2 * slot + 1; child < timers_.size(); child = 2 * slot + 1) {
    if (child + 1 < timers_.size() && timers_[child + 1].due < timers_[child].due) ++child;
    if (entry.due <= timers_[child].due) break;
    exchange_with(child);
  }
  timers_[slot] = entry;
  entry.timer->slot_ = slot;
}

}  // namespace rasputin::server
