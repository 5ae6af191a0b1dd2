// Limits the commits that a client has under way. The others wait in the order of their arrival.
//
// A node takes 1,024 calls of a connection at once. gRPC would queue further ones while their
// attempts run out of time, and their outcome would be unknown. A commit that waits here has not
// been sent. Thread-safe, but not for the child of a fork.

#ifndef RASPUTIN_CLIENT_INTERNAL_COMMIT_GATE_H_
#define RASPUTIN_CLIENT_INTERNAL_COMMIT_GATE_H_

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <list>
#include <mutex>

#include "client/cancellation.h"

namespace rasputin::client {

class CommitGate {
 public:
  using Clock = std::chrono::steady_clock;

  explicit CommitGate(size_t places) : free_(places) {}

  // Takes a place. Returns false if the wait ends first, or if no commit succeeds for `patience`.
  bool Enter(const WaitOptions& wait, Clock::duration patience);
  // Gives a place back.
  void Leave(bool succeeded);

 private:
  struct Waiter {
    std::condition_variable woken;
    bool admitted = false;
    bool cancelled = false;
  };

  std::mutex mutex_;
  size_t free_;  // It is 0 while anybody waits.
  std::list<Waiter*> waiters_;
  Clock::time_point last_success_ = Clock::time_point::min();
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_COMMIT_GATE_H_
