// The context that subscriptions and watches share, and the waits of their requests.
//
// The parts in the context outlive their users. Nothing here is thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CHANGES_CHANGE_CONTEXT_H_
#define RASPUTIN_SERVER_FRONT_CHANGES_CHANGE_CONTEXT_H_

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "server/front/history/protected_timestamps.h"
#include "server/front/history/real_time_order.h"

namespace rasputin::server {

// A class gets the context by deriving from it.
class ChangeContext {
 public:
  ChangeContext(const FrontOptions* options, StorePort* store, FrontCounters* counters,
                api::Router* router, Scheduler* scheduler, Dispatcher* dispatcher,
                ProtectedTimestamps* protections, RealTimeOrder* order)
      : options_(options),
        store_(store),
        counters_(counters),
        router_(router),
        scheduler_(scheduler),
        dispatcher_(dispatcher),
        protections_(protections),
        order_(order) {}

 protected:
  const SubscriptionOptions& options() const { return options_->subscriptions; }
  SubscriptionCounters& counters() const { return counters_->subscriptions; }
  Duration protection_duration() const { return options_->history.subscription_hold; }
  Duration checkpoint_period() const {
    return std::min(options().checkpoint_period, protection_duration() / 4);
  }
  bool IsMemoryFull() const { return counters().bytes > options().memory_bytes; }

  const FrontOptions* const options_;
  StorePort* const store_;
  FrontCounters* const counters_;
  api::Router* const router_;
  Scheduler* const scheduler_;
  Dispatcher* const dispatcher_;
  ProtectedTimestamps* const protections_;
  RealTimeOrder* const order_;
};

// Returns how much longer than range::kWaitMax each of `count` requests waits for news, so that the
// node repeats only some hundred of them a second. `serial` spreads their ends.
inline Duration ExtraWait(uint64_t count, uint64_t serial) {
  const uint64_t longest_ms = std::min<uint64_t>(3 * count, 20'000);
  const std::chrono::milliseconds wait(longest_ms - longest_ms * (serial % 64) / 128);
  return std::max<Duration>(wait - range::kWaitMax, Duration::zero());
}

// Returns the pause after a failure. It grows with ExtraWait, so that retries cause no overload.
inline Duration RetryPause(Duration extra_wait) {
  return std::chrono::milliseconds(50) + extra_wait / 4;
}

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CHANGES_CHANGE_CONTEXT_H_
