// Ends calls that wait, such as Subscribe, from another thread or at a given time.
//
// Thread-safe, but not for use in a signal handler.

#ifndef RASPUTIN_CLIENT_CANCELLATION_H_
#define RASPUTIN_CLIENT_CANCELLATION_H_

#include <chrono>
#include <condition_variable>
#include <functional>
#include <list>
#include <mutex>

namespace rasputin::client {

class Cancellation {
 public:
  // Runs `action` once if `source` is cancelled while the hook exists, or was cancelled before.
  // The action must be short and must not use `source`. A null source is never cancelled.
  class Hook {
   public:
    Hook(const Cancellation* source, std::function<void()> action);
    // Waits for the action if it is running.
    ~Hook();
    Hook(const Hook&) = delete;
    Hook& operator=(const Hook&) = delete;

   private:
    const Cancellation* const source_;
    std::list<std::function<void()>>::iterator place_;
  };

  // Ends the present and all later waits. Calling it again does nothing.
  void Cancel();
  bool cancelled() const;
  // Waits for Cancel. Returns false if `until` came first.
  bool Await(std::chrono::steady_clock::time_point until =
                 std::chrono::steady_clock::time_point::max()) const;

 private:
  mutable std::mutex mutex_;
  mutable std::condition_variable changed_;
  mutable std::list<std::function<void()>> actions_;
  bool cancelled_ = false;
};

// Says when a wait ends. By default it never does.
struct WaitOptions {
  bool IsCancelled() const { return cancellation != nullptr && cancellation->cancelled(); }
  bool IsOver() const { return IsCancelled() || std::chrono::steady_clock::now() >= until; }
  // Sleeps for `time`, or less if the wait ends. Returns false if it has ended.
  bool Pause(std::chrono::nanoseconds time) const;

  // It makes the call fail with CANCELLED. It may be null, and must outlive the call.
  const Cancellation* cancellation = nullptr;
  std::chrono::steady_clock::time_point until = std::chrono::steady_clock::time_point::max();
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CANCELLATION_H_
