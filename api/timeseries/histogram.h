// Counts values in the buckets that timeseries.proto defines. Clients and servers share this class.
//
// Only Quantile and Error use the mathematical library. All else needs just IEEE 754's addition and
// multiplication, so replicas agree on any platform. No operation gives NaN or an infinity, and
// counts saturate. kv/timeseries/README.md gives the encoding. The class is thread-compatible.

#ifndef RASPUTIN_API_TIMESERIES_HISTOGRAM_H_
#define RASPUTIN_API_TIMESERIES_HISTOGRAM_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"

namespace rasputin::api {

inline constexpr double kValueMax = 0x1p64;
inline constexpr uint32_t kBucketsJoinedMax = 64;

// Returns false for NaN too.
constexpr bool IsRecordable(double value) { return value >= -kValueMax && value <= kValueMax; }
// Returns round(100 ln(1 + |value|)) with the sign of the value, which must be recordable.
int32_t BucketOf(double value);

class Histogram {
 public:
  struct Summary {
    uint64_t count = 0;
    double sum = 0;
    double min = 0;
    double max = 0;
    double last = 0;
    uint64_t last_time_ms = 0;
    uint32_t buckets_joined = 1;
  };

  // Returns nullopt unless the bytes are an encoded histogram.
  static std::optional<Summary> Inspect(absl::string_view encoded);

  const Summary& summary() const { return summary_; }
  bool empty() const { return summary_.count == 0; }
  size_t MemoryBytes() const { return sizeof(*this) + counts_.capacity() * sizeof(uint64_t); }

  // Keeps the memory for the next use.
  void Clear();
  // Replaces the contents. INVALID_ARGUMENT says what is wrong with the message.
  absl::Status Assign(const timeseries::v1::Histogram& message);
  // The value must be recordable.
  void Add(double value, uint64_t time_ms, uint64_t times = 1);
  // The sum has the wider buckets of the two. Returns false if the bytes are malformed, or if
  // neither width divides the other. The contents are then unspecified.
  [[nodiscard]] bool AddEncoded(absl::string_view encoded);
  // Widens the buckets. Returns false unless the present width divides the new one.
  [[nodiscard]] bool Join(uint32_t buckets_joined);
  void set_last_time_ms(uint64_t time_ms) { summary_.last_time_ms = time_ms; }
  // Returns false for a sum that no values can have.
  [[nodiscard]] bool SetSum(double sum);

  // An empty histogram gives no bytes.
  std::string Encode() const;
  void ToMessage(bool with_buckets, timeseries::v1::Histogram* message) const;
  // Estimates the least value that the share `quantile`, from 0 to 1, of all values do not exceed.
  double Quantile(double quantile) const;
  // That estimate of a value v is off by at most Error() x (1 + |v|).
  double Error() const;

 private:
  void AddSummary(const Summary& other);
  // Makes room for the buckets from `low` to `high`.
  void Cover(int32_t low, int32_t high);

  Summary summary_;
  int32_t first_ = 0;  // The bucket of counts_[0].
  std::vector<uint64_t> counts_;
};

}  // namespace rasputin::api

#endif  // RASPUTIN_API_TIMESERIES_HISTOGRAM_H_
