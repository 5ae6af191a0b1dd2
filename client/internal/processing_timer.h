// Takes the partitions from a member that keeps a delivery in hand for too long [L-22].
//
// A timer lives as long as its delivery is in hand. It has a thread only if there is a timeout.

#ifndef RASPUTIN_CLIENT_INTERNAL_PROCESSING_TIMER_H_
#define RASPUTIN_CLIENT_INTERNAL_PROCESSING_TIMER_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/cancellation.h"
#include "client/client_logger.h"
#include "client/internal/fork_guard.h"
#include "client/internal/quiet_thread.h"

namespace rasputin::client {

class ProcessingTimer {
 public:
  // Warns and runs `revoke_lease` after `timeout`, unless that is 0.
  ProcessingTimer(std::chrono::milliseconds timeout, const ClientLogger& logger, uint32_t partition,
                  std::function<void()> revoke_lease) {
    if (timeout.count() <= 0 || timeout > kNever) return;
    thread_ = StartQuietThread("member-timer", [this, timeout, logger, partition,
                                                revoke = std::move(revoke_lease)] {
      if (processed_.Await(std::chrono::steady_clock::now() + timeout)) return;
      logger.Write(ClientLogger::Severity::kWarning,
                   absl::StrCat("a delivery of partition ", partition,
                                " has exceeded the processing timeout of ", timeout.count(),
                                " ms, so the member gives up its partitions; check the handler, or "
                                "raise the timeout"));
      revoke();
    });
  }

  // Waits for a revocation that has begun.
  ~ProcessingTimer() {
    if (guard_.IsInherited()) Abandon(&processed_, &thread_);
    processed_.Cancel();
    if (thread_.joinable()) thread_.join();
  }

 private:
  // Much longer times would overflow the clock.
  static constexpr std::chrono::hours kNever{24 * 365 * 100};

  const ThreadGuard guard_;
  Cancellation processed_;
  std::thread thread_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_PROCESSING_TIMER_H_
