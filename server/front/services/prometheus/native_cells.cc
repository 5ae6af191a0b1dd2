// See native_cells.h.

#include "server/front/services/prometheus/native_cells.h"

#include <cmath>
#include <cstddef>
#include <cstdint>
#include <optional>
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
  native.schema == kCustomBucketsSchema ? FillExplicitTotal(native, &total)
                                        : FillExponentialTotal(native, &total);
  if (std::abs(native.sum) <= api::kSumMax) total.set_sum(native.sum);
  if (kv::IsPossible(total)) return total;
  total.Clear();
  total.set_shape(RunningTotal::SHAPE_EXPONENTIAL);
  return total;
}

// Leaves only what rarely changes, if the total has all the rest exactly.
bool ReduceToLayout(const RunningTotal& total, prometheus::Histogram* message) {
  const bool has_same_buckets =
      total.shape() == RunningTotal::SHAPE_EXPLICIT || total.scale() == message->schema();
  if (message->count_case() != prometheus::Histogram::kCountInt || !has_same_buckets ||
      message->count_int() != total.count() || !total.has_sum() ||
      message->zero_count_case() == prometheus::Histogram::kZeroCountFloat) {
    return false;
  }
  message->set_count_int(0);
  message->clear_sum();
  if (message->zero_count_int() != 0) message->set_zero_count_int(0);
  message->clear_positive_deltas();
  message->clear_negative_deltas();
  return true;
}

// The bucket `first` has counts[0]. Returns false if the spans have one that the counts lack.
bool AddDeltas(const google::protobuf::RepeatedPtrField<prometheus::BucketSpan>& spans,
               int64_t first, const google::protobuf::RepeatedField<uint64_t>& counts,
               google::protobuf::RepeatedField<int64_t>* deltas) {
  int64_t place = -first;
  uint64_t before = 0;
  for (const prometheus::BucketSpan& span : spans) {
    place += span.offset();
    for (uint32_t i = 0; i < span.length(); ++i, ++place) {
      if (place < 0 || place >= counts.size() || deltas->size() == counts.size()) return false;
      const uint64_t count = counts[static_cast<int>(place)];
      deltas->Add(static_cast<int64_t>(count - std::exchange(before, count)));
    }
  }
  return true;
}

absl::Status MakeNativeCell(absl::string_view bytes, storage::v1::RecordedCell* cell) {
  if (bytes.size() > api::kLastPointStateBytesMax) return NativeTooLarge();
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
  total.set_is_native_layout(ReduceToLayout(total, &message));
  cell->set_is_gauge(native->is_gauge);
  total.set_native(message.SerializeAsString());
  cell->set_total(total.SerializeAsString());
  cell->set_stream(native->is_gauge ? kNativeGaugeStream : kNativeCounterStream);
  // The first point may have counted for months.
  cell->set_may_be_counted(true);
  return cell->total().size() > api::kLastPointStateBytesMax ? NativeTooLarge() : absl::OkStatus();
}

}  // namespace

std::optional<prometheus::Histogram> NativeOfTotal(const RunningTotal& total) {
  prometheus::Histogram message;
  if (total.native().empty() || !message.ParseFromString(total.native())) return std::nullopt;
  if (!total.is_native_layout()) return message;
  message.set_count_int(total.count());
  message.set_sum(total.sum());
  if (total.zero_count() != 0) message.set_zero_count_int(total.zero_count());
  const auto add_side = [](const auto& spans, const RunningTotal::Side& side, auto* deltas) {
    return AddDeltas(spans, int64_t{side.offset()} + 1, side.counts(), deltas);
  };
  const bool fits = total.shape() == RunningTotal::SHAPE_EXPLICIT
                        ? AddDeltas(message.positive_spans(), 0, total.counts(),
                                    message.mutable_positive_deltas())
                        : add_side(message.positive_spans(), total.positive(),
                                   message.mutable_positive_deltas()) &&
                              add_side(message.negative_spans(), total.negative(),
                                       message.mutable_negative_deltas());
  if (!fits) return std::nullopt;
  return message;
}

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
