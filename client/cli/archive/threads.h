// The three ways in which backups and restores use threads.
//
// Each thread has a name, and is joined by the object or the call that has started it.

#ifndef RASPUTIN_CLIENT_CLI_ARCHIVE_THREADS_H_
#define RASPUTIN_CLIENT_CLI_ARCHIVE_THREADS_H_

#include <pthread.h>

#include <chrono>
#include <cstddef>
#include <functional>
#include <future>
#include <thread>
#include <utility>

#include "absl/status/status.h"
#include "client/cancellation.h"

namespace rasputin::client::backup {

// Runs `work` on a new thread. The destructor of the result waits for it.
template <typename Work>
auto Spawn(const char* name, Work work) {
  return std::async(std::launch::async, [name, work = std::move(work)]() mutable {
    pthread_setname_np(pthread_self(), name);
    return work();
  });
}

template <typename Result>
bool IsReady(const std::future<Result>& future) {
  return future.valid() && future.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
}

// Calls `work` for the numbers below `count`, on at most `threads` threads, of which the caller's
// is one. It returns the first error, after which it begins no more work.
absl::Status InParallel(size_t count, size_t threads,
                        const std::function<absl::Status(size_t)>& work);

// Calls `work` after each `pause`, until its destruction.
class Periodic {
 public:
  Periodic(const char* name, std::chrono::milliseconds pause, std::function<void()> work)
      : thread_(Spawn(name, [this, pause, work = std::move(work)] {
          while (!ended_.Await(std::chrono::steady_clock::now() + pause)) work();
        })) {}
  ~Periodic() { ended_.Cancel(); }

 private:
  Cancellation ended_;
  std::future<void> thread_;
};

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_ARCHIVE_THREADS_H_
