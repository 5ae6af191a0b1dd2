// Turns the native histograms of one series of a remote write into points of a cumulative stream.
//
// A point's total has the whole numbers that the cell counts [C-21], and in `native` the histogram
// as it was sent, without its time. The buckets of a gauge histogram rise and fall, so its total
// counts nothing. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_NATIVE_CELLS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_NATIVE_CELLS_H_

#include <cstddef>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "api/wire/flat_fields.h"
#include "rasputin/storage/v1/timeseries.pb.h"

namespace rasputin::server {

class NativeCells {
 public:
  // `series` is a well-formed prometheus.TimeSeries with so many histograms. It must stay valid
  // until AtEnd.
  void Begin(const std::string& key, absl::string_view series, size_t histograms);
  bool AtEnd() const { return left_ == 0; }
  // Adds the cell of the next histogram, or returns INVALID_ARGUMENT. It raises `*bytes` by what it
  // has read and made.
  absl::Status AddNext(std::vector<storage::v1::RecordedCell>* cells, size_t* bytes);

 private:
  std::string key_;
  api::FlatFields fields_{""};
  size_t left_ = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_NATIVE_CELLS_H_
