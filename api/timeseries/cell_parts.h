// The values of which a cell of a time series is made, and their limits.
//
// histogram.h adds and encodes them. kv/timeseries/README.md gives the bytes.

#ifndef RASPUTIN_API_TIMESERIES_CELL_PARTS_H_
#define RASPUTIN_API_TIMESERIES_CELL_PARTS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace rasputin::api {

inline constexpr double kValueMax = 0x1p64;
inline constexpr double kSumMax = 0x1p128;
inline constexpr uint32_t kBucketsJoinedMax = 64;
// A longer unit is left out.
inline constexpr size_t kUnitBytesMax = 63;
// Beyond these numbers, neighbours are joined.
inline constexpr size_t kSpansMax = 1024;
inline constexpr size_t kExponentialBucketsMax = 1024;
// A cell keeps exponential buckets at a scale in this range, and lowers a finer one.
inline constexpr int32_t kExponentialScaleMin = -10;
inline constexpr int32_t kExponentialScaleMax = 8;
inline constexpr size_t kLastPointStateBytesMax = 32 << 10;
// Beyond this size, a cell forgets its oldest last points. Each takes kLastPointBytes and its
// state.
inline constexpr size_t kLastPointsBytesMax = 256 << 10;
inline constexpr size_t kLastPointBytes = 24;
// Unless a cell is packed, Histogram::Thin keeps about the first number of its samples, and it
// thins itself beyond the second.
inline constexpr size_t kSamplesThinned = 32;
inline constexpr size_t kSamplesMax = 4096;
inline constexpr size_t kPackedSamplesMax = 32'768;
// No encoded cell is larger, without its points.
inline constexpr size_t kCellBytesMax = 1280 << 10;
inline constexpr size_t kPointsBytesMax = 448 << 10;
// Prometheus ends a series with this NaN.
inline constexpr uint64_t kStaleSampleBits = 0x7ff0000000000002;

// Returns false for NaN too.
constexpr bool IsRecordable(double value) { return value >= -kValueMax && value <= kValueMax; }

enum class CellFormat : uint8_t {
  kShifted,  // It has only buckets of ln(1 + |v|), and all nodes can read it.
  kRelative,
  kPacked,  // It is kRelative with packed samples.
};

// The numbers are stored. kSample is a series of Prometheus.
enum class MetricKind : uint8_t { kUnknown, kGauge, kCounter, kHistogram, kSample };

struct CellSummary {
  uint64_t count = 0;
  double sum = 0;
  double min = 0;
  double max = 0;
  double last = 0;
  uint64_t last_time_ms = 0;
  uint32_t buckets_joined = 1;
  // No value lies beyond `min` and `max`. These say that none need be equal to them either.
  bool min_is_bound = false;
  bool max_is_bound = false;
};

// This many values lie from `low` to `high`. A sender's outer buckets have an infinite end.
struct Span {
  double low = 0;
  double high = 0;
  uint64_t count = 0;
};

// The buckets of OpenTelemetry: with b = 2^(2^-scale), bucket i has the |v| in (b^i, b^(i + 1)].
struct ExponentialBuckets {
  struct Bucket {
    int32_t index = 0;
    uint64_t count = 0;
  };

  bool empty() const { return zero_count == 0 && positive.empty() && negative.empty(); }

  int32_t scale = kExponentialScaleMax;
  double zero_threshold = 0;
  uint64_t zero_count = 0;
  // The indexes ascend. In a cell, no count is 0.
  std::vector<Bucket> positive;
  std::vector<Bucket> negative;
};

// Values that a sender has counted in buckets of its own.
struct Distribution {
  // What is missing is derived from the buckets: the sum as an estimate, the others as bounds.
  std::optional<double> sum;
  std::optional<double> min;
  std::optional<double> max;
  // `min` and `max` may be those of more values, as in a cumulative point.
  bool min_is_bound = false;
  bool max_is_bound = false;
  // The explicit buckets in ascending order, with the empty ones.
  std::vector<Span> spans;
  ExponentialBuckets exponential;
};

// The newest point of a cumulative stream that a cell has counted.
struct LastPoint {
  uint64_t stream = 0;
  uint64_t time_ns = 0;
  std::string state;
};

// A sample of Prometheus. The bits are those of a double, which may be any NaN or an infinity.
struct Sample {
  uint64_t time_ms = 0;
  uint64_t bits = 0;
};

// The true quantile v lies from `low` to `high`, and |value - v| <= error x |v|. The error exceeds
// 1 only in the buckets of a sender, and is infinite if v may then be 0.
struct QuantileEstimate {
  double value = 0;
  double low = 0;
  double high = 0;
  double error = 0;
};

}  // namespace rasputin::api

#endif  // RASPUTIN_API_TIMESERIES_CELL_PARTS_H_
