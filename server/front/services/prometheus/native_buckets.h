// Holds the numbers of a native histogram of Prometheus, and computes with them.
//
// Prometheus fails a whole query for one histogram that it finds invalid, so FromMessage is as
// strict as Prometheus is. The type is a plain value.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_NATIVE_BUCKETS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_NATIVE_BUCKETS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "api/timeseries/histogram.h"
#include "prometheus/remote.pb.h"

namespace rasputin::server {

inline constexpr int32_t kNativeSchemaMin = -4;
inline constexpr int32_t kNativeSchemaMax = 8;
inline constexpr int32_t kCustomBucketsSchema = -53;

struct NativeBuckets {
  // The indexes ascend, and each has its count.
  using Side = std::vector<std::pair<int32_t, double>>;

  // The error is INVALID_ARGUMENT.
  static absl::StatusOr<NativeBuckets> FromMessage(const prometheus::Histogram& message);
  // Returns the values of a cell in the buckets of `like`, or nullopt if the cell's are too wide.
  static std::optional<NativeBuckets> FromCell(const api::Histogram& cell,
                                               const NativeBuckets& like);

  // Returns a histogram of floats without a time.
  prometheus::Histogram ToMessage() const;
  // Returns the same buckets without values.
  NativeBuckets Emptied() const;
  // Returns whether `other` has the same buckets or finer ones.
  bool CanTake(const NativeBuckets& other) const;
  // Adds a multiple of such a histogram. No count falls below 0.
  void Add(const NativeBuckets& other, double factor);
  size_t MemoryBytes() const;

  int32_t schema = 0;
  bool is_gauge = false;
  double count = 0;
  double sum = 0;
  double zero_threshold = 0;
  double zero_count = 0;
  Side positive;
  Side negative;
  std::vector<double> bounds;  // With kCustomBucketsSchema, bucket i ends at bounds[i].
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_NATIVE_BUCKETS_H_
