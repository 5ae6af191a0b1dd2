// Lets an object notice that it now lives in the child of a fork [L-4].
//
// Unlike a process id, the count costs no system call and cannot come again. Thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_FORK_COUNT_H_
#define RASPUTIN_CLIENT_INTERNAL_FORK_COUNT_H_

#include <pthread.h>

#include <atomic>
#include <cstdint>

namespace rasputin::client {

// Returns how many forks lie between this process and the one that first called the function.
inline uint64_t ForkCount() {
  static std::atomic<uint64_t> count{0};
  [[maybe_unused]] static const int kWatched = pthread_atfork(nullptr, nullptr, [] { ++count; });
  return count.load(std::memory_order_relaxed);
}

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_FORK_COUNT_H_
