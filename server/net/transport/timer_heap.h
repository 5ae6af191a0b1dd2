// Orders the timers of a connection's streams in a binary heap.
//
// A timer knows its place, so it is set and removed without a search or an allocation. One that is
// due after all others, as most new ones are, costs one comparison. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_NET_TRANSPORT_TIMER_HEAP_H_
#define RASPUTIN_SERVER_NET_TRANSPORT_TIMER_HEAP_H_

#include <cstddef>
#include <vector>

#include "consensus/core/types.h"

namespace rasputin::server {

class TimerHeap {
 public:
  // It must not be destroyed while it is set and the heap is in use.
  class Timer {
   private:
    friend class TimerHeap;

    consensus::Instant due_ = consensus::Instant::max();
    size_t slot_ = 0;
  };

  // With Instant::max(), it removes the timer.
  void Set(Timer* timer, consensus::Instant due);
  // Returns Instant::max() if no timer is set.
  consensus::Instant due() const {
    return timers_.empty() ? consensus::Instant::max() : timers_.front().due;
  }
  // Returns the timer that is due first. One must be set.
  Timer* first() const { return timers_.front().timer; }

 private:
  // It repeats the time, because each look into the stream of a timer would miss the cache.
  struct Entry {
    consensus::Instant due;
    Timer* timer;
  };

  // Puts the entry into `slot`, or as far above or below it as the order needs.
  void Sift(Entry entry, size_t slot);

  std::vector<Entry> timers_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TRANSPORT_TIMER_HEAP_H_
