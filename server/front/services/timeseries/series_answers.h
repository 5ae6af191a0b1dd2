// Builds the answers to Scan and ListMetrics from the pages of ranges. query_answer.h does Query.
//
// The objects send nothing, and are not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_SERIES_ANSWERS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_SERIES_ANSWERS_H_

#include <cstddef>
#include <cstdint>
#include <memory>

#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "rasputin/storage/v1/timeseries.pb.h"
#include "server/front/routing/front_options.h"

namespace rasputin::server {

class SeriesAnswer {
 public:
  virtual ~SeriesAnswer() = default;

  // Takes the next page, and may empty its rows. Returns whether another one is of use. The errors
  // are INVALID_ARGUMENT for a limit, and DATA_LOSS for a malformed page. Only a query has several
  // lanes, which are numbered in the order of their keys.
  virtual absl::StatusOr<bool> Take(storage::v1::TimeseriesPage* page, size_t lane) = 0;
  // Estimates the memory that the object holds.
  virtual uint64_t Bytes() const = 0;
  // Returns the next encoded response, after the last page. Only a query has several.
  virtual absl::Cord Next() = 0;
  virtual bool HasMore() const { return false; }
};

std::unique_ptr<SeriesAnswer> NewScanAnswer();
std::unique_ptr<SeriesAnswer> NewMetricsAnswer(const TimeseriesOptions& options);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_SERIES_ANSWERS_H_
