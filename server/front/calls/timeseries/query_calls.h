// Answers the calls that read time series: Query, Scan and ListMetrics.
//
// Each asks for one page after the other, from whichever range holds the next key by then.
// series_answers.h builds the answers. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_TIMESERIES_QUERY_CALLS_H_
#define RASPUTIN_SERVER_FRONT_CALLS_TIMESERIES_QUERY_CALLS_H_

#include <cstdint>
#include <map>
#include <memory>

#include "absl/strings/cord.h"
#include "server/front/admission/front_counters.h"
#include "server/front/calls/items.h"

namespace rasputin::server {

class QueryCalls {
 public:
  // Both must outlive the object.
  QueryCalls(Items* items, TimeseriesCounters* counters) : items_(items), counters_(counters) {}

  void Start(const ClockReading& now, CallId id, Method method, const absl::Cord& request,
             Instant deadline);
  // These ignore the calls of others.
  void Resume(const ClockReading& now, CallId id);
  void Cancel(CallId id);

 private:
  struct Reading;

  // Returns null if the call has ended.
  Reading* Find(CallId id) const;
  void Ask(const ClockReading& now, CallId id, const Reading& reading);
  void OnPage(const ClockReading& now, CallId id, const RangeAnswer& answer);
  void Stream(const ClockReading& now, CallId id);
  void Finish(CallId id, CallResult result);

  Items* const items_;
  TimeseriesCounters* const counters_;
  std::map<CallId, std::shared_ptr<Reading>> readings_;
  uint64_t bytes_ = 0;  // All answers together hold so much memory.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_TIMESERIES_QUERY_CALLS_H_
