// Compares the heap with a plain search.

#include "server/net/transport/timer_heap.h"

#include <algorithm>
#include <chrono>
#include <random>
#include <vector>

#include "gtest/gtest.h"

namespace rasputin::server {
namespace {

TEST(TimerHeap, TheFirstTimerIsTheEarliestAfterAnyChange) {
  using consensus::Instant;
  std::mt19937 random(1);
  std::vector<TimerHeap::Timer> timers(40);
  std::vector<Instant> dues(timers.size(), Instant::max());
  TimerHeap heap;
  for (int step = 0; step < 20'000; ++step) {
    const bool takes_first = random() % 4 == 0 && heap.due() != Instant::max();
    const size_t index = takes_first ? heap.first() - timers.data() : random() % timers.size();
    dues[index] = random() % 3 == 0 ? Instant::max() : Instant(std::chrono::seconds(random() % 99));
    heap.Set(&timers[index], dues[index]);
    ASSERT_EQ(heap.due(), *std::min_element(dues.begin(), dues.end()));
    ASSERT_TRUE(heap.due() == Instant::max() || dues[heap.first() - timers.data()] == heap.due());
  }
}

}  // namespace
}  // namespace rasputin::server
