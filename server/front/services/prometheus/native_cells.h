// Turns the native histograms of one series of a remote write into points of a cumulative stream.
//
// A point's total has the whole numbers that queries count [C-24], and in `native` all else that
// gives the histogram back as it was sent, without its time. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_NATIVE_CELLS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_NATIVE_CELLS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "api/wire/flat_fields.h"
#include "prometheus/remote.pb.h"
#include "rasputin/storage/v1/timeseries.pb.h"

namespace rasputin::server {

// Prometheus has one sender for a series, whose restarts show as resets. The numbers are stored.
inline constexpr uint64_t kNativeCounterStream = 1;
inline constexpr uint64_t kNativeGaugeStream = 2;

// Returns the histogram of such a total, or nullopt if it has none. It may still be invalid.
std::optional<prometheus::Histogram> NativeOfTotal(const storage::v1::RunningTotal& total);

class NativeCells {
 public:
  // `series` is a well-formed prometheus.TimeSeries with this many histograms. It must stay valid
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
