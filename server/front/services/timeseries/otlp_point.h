// Decodes one data point of OTLP, of any kind, into memory that serves the next point too.
//
// It does not judge the numbers. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_OTLP_POINT_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_OTLP_POINT_H_

#include <cstdint>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "rasputin/storage/v1/timeseries.pb.h"
#include "server/front/services/timeseries/otlp_labels.h"

namespace rasputin::server {

struct OtlpPoint {
  struct Quantile {
    double quantile = 0;
    double value = 0;
  };

  // `kind` is the number of the field of a Metric that has the point. The bytes must outlive the
  // use of the attributes. The error is INVALID_ARGUMENT.
  absl::Status Read(uint32_t kind, absl::string_view bytes);

  OtlpAttributes attributes;
  uint64_t start_ns = 0;
  uint64_t time_ns = 0;
  bool has_no_value = false;  // The sender has set the flag for that.
  // The value of a gauge or a sum is its `sum`. A summary is a histogram with one bucket.
  storage::v1::RunningTotal total;
  std::vector<Quantile> quantiles;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_OTLP_POINT_H_
