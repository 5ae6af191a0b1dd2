// Admits one thread at a time to an event loop and never loses work that came meanwhile.
//
// The executors and the log writer get in only if the event loop is free. Otherwise they leave a
// mark, which the thread inside finds when it wants to leave. So work that was put into an inbox
// before TryEnterOrMark() is always looked at by somebody. Threads that wait to enter go first. The
// class is thread-safe and knows nothing of the work.

#ifndef RASPUTIN_SERVER_LOOP_TURN_TURNSTILE_H_
#define RASPUTIN_SERVER_LOOP_TURN_TURNSTILE_H_

#include <chrono>
#include <condition_variable>
#include <mutex>

namespace rasputin::server {

class Turnstile {
 public:
  // Waits until nobody is inside.
  void Enter();
  // Waits for at most `wait`; false: somebody is still inside.
  bool EnterWithin(std::chrono::nanoseconds wait);
  // False: somebody is inside or about to enter, and will be told so by Leave().
  bool TryEnterOrMark();
  // False: a mark was left since Enter or the last Leave; the caller is still inside, must look at
  // its inbox and try to leave again.
  bool Leave();
  // Leaves in any case. The caller must see to it that somebody enters afterwards.
  void LeaveDespiteMark();
  // Returns whether a thread is inside or waits to enter.
  bool IsTaken() const;

 private:
  mutable std::mutex mutex_;
  std::condition_variable left_;
  bool occupied_ = false;
  bool marked_ = false;
  int waiting_ = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_LOOP_TURN_TURNSTILE_H_
