// The parts of the front end that subscriptions and watches use.
//
// All of them outlive their users. Nothing here is thread-safe.

#ifndef RASPUTIN_SERVER_CHANGES_CHANGE_CONTEXT_H_
#define RASPUTIN_SERVER_CHANGES_CHANGE_CONTEXT_H_

#include <algorithm>
#include <string>
#include <utility>

#include "server/admission/front_counters.h"
#include "server/history/holds.h"
#include "server/history/real_time_order.h"
#include "server/ports/ports.h"
#include "server/routing/dispatcher.h"
#include "server/routing/front_options.h"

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

// Returns a failure that the front end has found itself.
inline RangeAnswer ChangeFailure(range::Outcome outcome, std::string message) {
  RangeAnswer answer;
  answer.response.outcome = outcome;
  answer.response.message = std::move(message);
  return answer;
}

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_CHANGES_CHANGE_CONTEXT_H_
