// Serves LogService.Poll [C-20]: notes positions, balances the claims, and finds records.
//
// No state outlasts the call; see poll_cursor.h. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_LOGS_LOG_POLL_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_LOGS_LOG_POLL_H_

#include "server/front/calls/inner_calls.h"
#include "server/front/calls/items.h"
#include "server/front/client_leases/lease_ranges.h"
#include "server/front/services/logs/log_groups.h"
#include "server/front/services/logs/log_ranges.h"

namespace rasputin::server {

// The parts that a poll uses.
struct PollParts {
  Items* items = nullptr;
  InnerCalls* inner = nullptr;
  LogRanges* ranges = nullptr;
  LogGroups* groups = nullptr;
  LeaseRanges* leases = nullptr;
};

class LogPolls : public FrontPart {
 public:
  LogPolls(PartList* parts, const FrontOptions* options, StorePort* store, api::Router* router,
           Dispatcher* dispatcher, CallTable* calls, const PollParts& uses)
      : FrontPart(parts),
        options_(options),
        store_(store),
        router_(router),
        dispatcher_(dispatcher),
        calls_(calls),
        uses_(uses) {}

  Task<CallResult> Poll(OpenCall open);

 private:
  const FrontOptions* const options_;
  StorePort* const store_;
  api::Router* const router_;
  Dispatcher* const dispatcher_;
  CallTable* const calls_;
  const PollParts uses_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_LOGS_LOG_POLL_H_
