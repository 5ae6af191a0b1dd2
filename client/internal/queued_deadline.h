// Gives the commit of a transaction more time once others have held its keys [L-21].
//
// Calls block, so the time belongs to the thread, and the public Client needs no argument for it.
// An object lives on the stack around the one call that it concerns.

#ifndef RASPUTIN_CLIENT_INTERNAL_QUEUED_DEADLINE_H_
#define RASPUTIN_CLIENT_INTERNAL_QUEUED_DEADLINE_H_

#include <algorithm>
#include <chrono>
#include <utility>

namespace rasputin::client {

class QueuedDeadline {
 public:
  using Time = std::chrono::steady_clock::time_point;

  explicit QueuedDeadline(Time time) : former_(std::exchange(OfThread(), time)) {}
  ~QueuedDeadline() { OfThread() = former_; }
  QueuedDeadline(const QueuedDeadline&) = delete;
  QueuedDeadline& operator=(const QueuedDeadline&) = delete;

  // Returns the deadline of this thread's call after a conflict.
  static Time Extend(Time deadline) { return std::max(deadline, OfThread()); }

 private:
  static Time& OfThread() {
    thread_local Time time = Time::min();
    return time;
  }

  const Time former_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_QUEUED_DEADLINE_H_
