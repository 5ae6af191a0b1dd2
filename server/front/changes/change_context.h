// The parts of the front end that subscriptions and watches use.
//
// All of them outlive their users. Nothing here is thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CHANGES_CHANGE_CONTEXT_H_
#define RASPUTIN_SERVER_FRONT_CHANGES_CHANGE_CONTEXT_H_

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>
#include <utility>

#include "server/front/admission/front_counters.h"
#include "server/front/history/holds.h"
#include "server/front/history/real_time_order.h"
#include "server/front/ports/ports.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/routing/front_options.h"

namespace rasputin::server {

struct ChangeContext {
  const FrontOptions* front_options = nullptr;
  StorePort* store = nullptr;
  Dispatcher* dispatcher = nullptr;
  Holds* holds = nullptr;
  RealTimeOrder* order = nullptr;
  SubscriptionCounters* counters = nullptr;

  const SubscriptionOptions& options() const { return front_options->subscriptions; }
  Duration hold() const { return front_options->history.subscription_hold; }
  Duration mark_period() const { return std::min(options().mark_period, hold() / 4); }
  bool IsMemoryFull() const { return counters->bytes > options().memory_bytes; }
};

// Returns how much longer than range::kWaitMax each of `count` requests waits for news, so that the
// node repeats only some hundred of them a second. `turn` spreads their ends.
inline Duration ExtraWait(uint64_t count, uint64_t turn) {
  const uint64_t longest_ms = std::min<uint64_t>(3 * count, 20'000);
  const std::chrono::milliseconds wait(longest_ms - longest_ms * (turn % 64) / 128);
  return std::max<Duration>(wait - range::kWaitMax, Duration::zero());
}

// Returns the pause after a failure. It grows with ExtraWait, so that retries cause no overload.
inline Duration RetryPause(Duration extra_wait) {
  return std::chrono::milliseconds(50) + extra_wait / 4;
}

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CHANGES_CHANGE_CONTEXT_H_
