// Serves LogService.Read: decides which partition's page comes next, and sends it [C-62].
//
// log_lanes.h finds the starts and the pages. A call has one page under way for each partition, a
// few in all, and asks for none while its client takes nothing. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_LOGS_LOG_READERS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_LOGS_LOG_READERS_H_

#include <cstddef>
#include <map>

#include "server/front/calls/items.h"
#include "server/front/ports/history_name.h"
#include "server/front/services/logs/log_ranges.h"
#include "server/front/services/logs/log_requests.h"

namespace rasputin::server {

class Positions;
class ProtectedTimestamps;

class LogReaders : public FrontPart {
 public:
  LogReaders(PartList* parts, const FrontOptions* options, StorePort* store,
             FrontCounters* counters, api::Router* router, Dispatcher* dispatcher, CallTable* calls,
             Items* items, LogRanges* ranges, ProtectedTimestamps* protections,
             Positions* positions)
      : FrontPart(parts),
        options_(options),
        store_(store),
        counters_(counters),
        router_(router),
        dispatcher_(dispatcher),
        calls_(calls),
        items_(items),
        ranges_(ranges),
        protections_(protections),
        positions_(positions) {}

  // The call need not have a deadline.
  Task<CallResult> Read(OpenCall open);

  void CountWaits(const ClockReading& now, WaitTally* tally) const override;

 private:
  class Reader;

  // [T-41] Refuses offsets that come from another history.
  Task<CallResult> CheckHistory(const LogCall* call, const log::v1::ReadRequest* request,
                                HistoryName name);

  const FrontOptions* const options_;
  StorePort* const store_;
  FrontCounters* const counters_;
  api::Router* const router_;
  Dispatcher* const dispatcher_;
  CallTable* const calls_;
  Items* const items_;
  LogRanges* const ranges_;
  ProtectedTimestamps* const protections_;
  Positions* const positions_;
  std::map<CallId, const Reader*> readers_;
  size_t load_ = 0;  // A read of many partitions counts as several.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_LOGS_LOG_READERS_H_
