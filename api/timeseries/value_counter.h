// Counts a client's values, and gives them the form of a cell for Record [L-26].
//
// The buckets travel in the field `exact`. The class is thread-compatible.

#ifndef RASPUTIN_API_TIMESERIES_VALUE_COUNTER_H_
#define RASPUTIN_API_TIMESERIES_VALUE_COUNTER_H_

#include <cstdint>

#include "api/timeseries/histogram.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"

namespace rasputin::api {

class ValueCounter {
 public:
  bool empty() const { return counted_.empty(); }

  // The value must be recordable.
  void Add(double value, uint64_t time_ms) { counted_.Add(value, time_ms); }

  // Writes the values so far, and forgets them.
  void MoveTo(timeseries::v1::Histogram* message) {
    counted_.ToMessage(/*with_buckets=*/false, message);
    message->set_exact(counted_.Encode());
    counted_.Clear();
  }

 private:
  Histogram counted_;
};

}  // namespace rasputin::api

#endif  // RASPUTIN_API_TIMESERIES_VALUE_COUNTER_H_
