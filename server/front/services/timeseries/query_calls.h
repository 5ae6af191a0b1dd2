// Answers the calls that read time series: Query, Scan and ListMetrics.
//
// A *stretch* asks for one page after the other, from whichever range holds its next key by then. A
// query has a stretch for each range that it knows of, and runs several side by side.
// series_answers.h builds the answers. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_QUERY_CALLS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_QUERY_CALLS_H_

#include <cstdint>

#include "server/front/calls/items.h"

namespace rasputin::server {

class QueryCalls : public FrontPart {
 public:
  QueryCalls(PartList* parts, const FrontOptions* options, StorePort* store,
             FrontCounters* counters, api::Router* router, Dispatcher* dispatcher, CallTable* calls,
             Items* items)
      : FrontPart(parts),
        options_(options),
        store_(store),
        counters_(counters),
        router_(router),
        dispatcher_(dispatcher),
        calls_(calls),
        items_(items) {}

  // Serves all three calls.
  Task<CallResult> Read(OpenCall call);

 private:
  class Reading;

  const FrontOptions* const options_;
  StorePort* const store_;
  FrontCounters* const counters_;
  api::Router* const router_;
  Dispatcher* const dispatcher_;
  CallTable* const calls_;
  Items* const items_;
  uint64_t bytes_ = 0;  // All answers together hold this much memory.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_QUERY_CALLS_H_
