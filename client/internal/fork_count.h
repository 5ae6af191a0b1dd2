// Lets an object notice that it now lives in the child of a fork [L-4].
//
// The count lies in a page that the kernel wipes for each child. So it costs no system call, and
// needs neither the hooks of `fork` nor a process id, which can come again. Thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_FORK_COUNT_H_
#define RASPUTIN_CLIENT_INTERNAL_FORK_COUNT_H_

#include <atomic>
#include <cstdint>
#include <memory>

namespace rasputin::client {

// Returns a number above 0 that is higher than in any ancestor of this process.
uint64_t ForkCount();

// Returns the one T of this process, which is never destroyed. A child gets a new one, because a
// lock in that of its parent may be held by a thread that it lacks.
template <typename T>
T& OfThisProcess() {
  struct Marked {
    const uint64_t forks = ForkCount();
    T object{};
  };
  static std::atomic<Marked*> newest{nullptr};
  Marked* found = newest.load();
  if (found != nullptr && found->forks == ForkCount()) return found->object;
  auto own = std::make_unique<Marked>();
  return newest.compare_exchange_strong(found, own.get()) ? own.release()->object : found->object;
}

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_FORK_COUNT_H_
