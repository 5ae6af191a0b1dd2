// See native_cells.h.

#include "server/front/services/prometheus/native_cells.h"

#include <cmath>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/casts.h"
#include "absl/status/statusor.h"
#include "api/timeseries/cell_parts.h"
#include "api/timeseries/histogram.h"
#include "kv/timeseries/running_total.h"
#include "prometheus/remote.pb.h"
#include "server/front/services/prometheus/native_buckets.h"

namespace rasputin::server {
namespace {

using storage::v1::RunningTotal;

// Prometheus has one sender for a series, whose restarts show as resets. The numbers are stored.
constexpr uint64_t kNativeCounterStream = 1;
constexpr uint64_t kNativeGaugeStream = 2;

absl::Status NativeTooLarge() {
  return absl::InvalidArgumentError(
      "a native histogram takes more than 32 KiB: set native_histogram_bucket_limit to 1000");
}

// A larger count would let the sum of all buckets overflow.
uint64_t WholeCount(double count) { return count < 0x1p52 ? static_cast<uint64_t>(count) : 0; }

int32_t LowerEndOf(int32_t index, int shift) { return (index - 1) >> shift; }

// Returns the sum of the counts.
uint64_t FillTotalSide(const NativeBuckets::Side& from, int shift, RunningTotal::Side* side) {
  uint64_t sum = 0;
  for (const auto& [index, count] : from) {
    if (side->counts().empty()) side->set_offset(LowerEndOf(index, shift));
    const int place = LowerEndOf(index, shift) - side->offset();
    while (side->counts_size() <= place) side->add_counts(0);
    side->set_counts(place, side->counts(place) + WholeCount(count));
    sum += WholeCount(count);
  }
  return sum;
}

// A total has no gaps between its buckets, so they are joined if they lie far apart.
void FillExponentialTotal(const NativeBuckets& native, RunningTotal* total) {
  int shift = 0;
  for (const NativeBuckets::Side* side : {&native.positive, &native.negative}) {
    while (!side->empty() &&
           LowerEndOf(side->back().first, shift) - LowerEndOf(side->front().first, shift) >=
               static_cast<int32_t>(api::kExponentialBucketsMax)) {
      ++shift;
    }
  }
  total->set_shape(RunningTotal::SHAPE_EXPONENTIAL);
  total->set_scale(native.schema - shift);
  total->set_zero_threshold(native.zero_threshold);
  total->set_zero_count(WholeCount(native.zero_count));
  total->set_count(total->zero_count() +
                   FillTotalSide(native.positive, shift, total->mutable_positive()) +
                   FillTotalSide(native.negative, shift, total->mutable_negative()));
}

void FillExplicitTotal(const NativeBuckets& native, RunningTotal* total) {
  total->set_shape(RunningTotal::SHAPE_EXPLICIT);
  for (const double bound : native.bounds) total->add_bounds(bound);
  while (total->counts_size() <= total->bounds_size()) total->add_counts(0);
  for (const auto& [index, count] : native.positive) {
    total->set_counts(index, WholeCount(count));
    total->set_count(total->count() + WholeCount(count));
  }
}

RunningTotal TotalOfNative(const NativeBuckets& native) {
  RunningTotal total;
  if (!native.is_gauge) {
    native.schema == kCustomBucketsSchema ? FillExplicitTotal(native, &total)
                                          : FillExponentialTotal(native, &total);
    if (std::abs(native.sum) <= api::kSumMax) total.set_sum(native.sum);
    if (kv::IsPossible(total)) return total;
  }
  total.Clear();
  total.set_shape(RunningTotal::SHAPE_EXPONENTIAL);
  return total;
}

absl::Status MakeNativeCell(absl::string_view bytes, storage::v1::RecordedCell* cell) {
  if (bytes.size() > api::kMarkStateBytesMax) return NativeTooLarge();
  prometheus::Histogram message;
  if (!message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())))
    return absl::InvalidArgumentError("send each native histogram as a prometheus.Histogram");
  if (message.timestamp() <= 0)
    return absl::InvalidArgumentError("give each native histogram a time after 1970");
  cell->set_time_ms(message.timestamp());
  // As a point without values, the marker would be a reset. PromQL takes a stale sample alike.
  if (absl::bit_cast<uint64_t>(message.sum()) == api::kStaleSampleBits) {
    api::Histogram stale;
    stale.Describe(api::MetricKind::kSample, "");
    stale.AddSample({cell->time_ms(), api::kStaleSampleBits});
    cell->set_histogram(stale.Encode());
    return absl::OkStatus();
  }
  const absl::StatusOr<NativeBuckets> native = NativeBuckets::FromMessage(message);
  if (!native.ok()) return native.status();
  message.DiscardUnknownFields();
  message.clear_timestamp();
  // The other hints speak of the histogram before, which a reader may not get.
  if (!native->is_gauge) message.clear_reset_hint();
  // With this, even an empty histogram has bytes.
  if (message.count_case() == prometheus::Histogram::COUNT_NOT_SET) message.set_count_int(0);
  RunningTotal total = TotalOfNative(*native);
  total.set_native(message.SerializeAsString());
  cell->set_total(total.SerializeAsString());
  cell->set_stream(native->is_gauge ? kNativeGaugeStream : kNativeCounterStream);
  // The first point may have counted for months.
  cell->set_may_be_counted(true);
  return cell->total().size() > api::kMarkStateBytesMax ? NativeTooLarge() : absl::OkStatus();
}

}  // namespace

void NativeCells::Begin(const std::string& key, absl::string_view series, size_t histograms) {
  key_ = key;
  fields_ = api::FlatFields(series);
  left_ = histograms;
}

absl::Status NativeCells::AddNext(std::vector<storage::v1::RecordedCell>* cells, size_t* bytes) {
  constexpr uint64_t kTag = api::BytesTag(prometheus::TimeSeries::kHistogramsFieldNumber);
  while (fields_.Next() && fields_.tag() != kTag) continue;
  --left_;
  storage::v1::RecordedCell cell;
  const absl::Status status = MakeNativeCell(fields_.bytes(), &cell);
  *bytes += key_.size() + fields_.bytes().size() + cell.total().size();
  if (!status.ok()) return status;
  cell.set_series(key_);
  cells->push_back(std::move(cell));
  return absl::OkStatus();
}

}  // namespace rasputin::server
