// Answers the calls that write time series: Record, and the Export of OTLP.
//
// It divides the cells among their ranges, and again after a split. All parts carry the request's
// id [C-13]. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_TIMESERIES_RECORD_CALLS_H_
#define RASPUTIN_SERVER_FRONT_CALLS_TIMESERIES_RECORD_CALLS_H_

#include "absl/strings/cord.h"
#include "server/front/admission/front_counters.h"
#include "server/front/calls/items.h"

namespace rasputin::server {

class RecordCalls {
 public:
  // Both must outlive the object.
  RecordCalls(Items* items, TimeseriesCounters* counters) : items_(items), counters_(counters) {}

  void Record(const ClockReading& now, CallId id, absl::Cord request, Instant deadline);
  // The request is that of server/front/ports/otlp_envelope.h.
  void Export(const ClockReading& now, CallId id, const absl::Cord& request, Instant deadline);

 private:
  Items* const items_;
  TimeseriesCounters* const counters_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_TIMESERIES_RECORD_CALLS_H_
