// See native_buckets.h.

#include "server/front/services/prometheus/native_buckets.h"

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <limits>
#include <optional>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/timeseries/cell_parts.h"

namespace rasputin::server {
namespace {

using NativeSpans = google::protobuf::RepeatedPtrField<prometheus::BucketSpan>;
using NativeCounts = google::protobuf::RepeatedField<double>;

// Even at the finest schema, no number lies in a bucket beyond this one.
constexpr int64_t kNativeIndexMax = 1 << 20;

absl::Status InvalidNative(absl::string_view advice) {
  return absl::InvalidArgumentError(absl::StrCat("a native histogram is invalid: ", advice));
}

// Returns false if a count is negative, or if `*total` overflows.
bool SumUpDeltas(const google::protobuf::RepeatedField<int64_t>& deltas, NativeCounts* counts,
                 uint64_t* total) {
  int64_t count = 0;
  for (const int64_t delta : deltas) {
    if (__builtin_add_overflow(count, delta, &count) || count < 0 ||
        __builtin_add_overflow(*total, count, total)) {
      return false;
    }
    counts->Add(static_cast<double>(count));
  }
  return true;
}

bool PlaceCounts(const NativeSpans& spans, const NativeCounts& counts, NativeBuckets::Side* side) {
  side->reserve(counts.size());
  int64_t index = 0;
  int next = 0;
  for (const prometheus::BucketSpan& span : spans) {
    index += span.offset();
    if ((span.offset() < 0 && &span != &spans[0]) || std::abs(index) > kNativeIndexMax ||
        span.length() > static_cast<uint32_t>(counts.size() - next)) {
      return false;
    }
    for (uint32_t i = 0; i < span.length(); ++i) {
      if (counts[next] < 0) return false;
      side->emplace_back(static_cast<int32_t>(index++), counts[next++]);
    }
  }
  return next == counts.size();
}

bool HasSoundCustomBuckets(const prometheus::Histogram& message) {
  const NativeCounts& bounds = message.custom_values();
  for (int i = 0; i < bounds.size(); ++i) {
    const double next =
        i + 1 < bounds.size() ? bounds[i + 1] : std::numeric_limits<double>::infinity();
    if (!(bounds[i] < next)) return false;
  }
  int64_t end = 0;
  for (const prometheus::BucketSpan& span : message.positive_spans()) {
    if (span.offset() < 0) return false;
    end += int64_t{span.offset()} + span.length();
  }
  return end <= bounds.size() + 1 && message.negative_spans().empty() &&
         message.zero_threshold() == 0 && message.zero_count_int() == 0 &&
         message.zero_count_float() == 0;
}

void WriteNativeSide(const NativeBuckets::Side& side, NativeSpans* spans, NativeCounts* counts) {
  int32_t next = 0;
  for (const auto& [index, count] : side) {
    if (spans->empty() || index != next) spans->Add()->set_offset(index - next);
    spans->rbegin()->set_length(spans->rbegin()->length() + 1);
    counts->Add(count);
    next = index + 1;
  }
}

// Each bucket of `side` takes 2^shift of `other`.
void AddNativeSide(const NativeBuckets::Side& other, int shift, double factor,
                   NativeBuckets::Side* side) {
  const auto own = static_cast<ptrdiff_t>(side->size());
  for (const auto& [index, count] : other)
    side->emplace_back(((index - 1) >> shift) + 1, factor * count);
  std::inplace_merge(side->begin(), side->begin() + own, side->end(),
                     [](const auto& a, const auto& b) { return a.first < b.first; });
  NativeBuckets::Side sums;
  for (const auto& [index, count] : *side) {
    if (sums.empty() || sums.back().first != index) sums.emplace_back(index, 0);
    sums.back().second += count;
  }
  std::erase_if(sums, [](const auto& bucket) { return bucket.second <= 0; });
  *side = std::move(sums);
}

// OpenTelemetry names a bucket after its lower end, and Prometheus after its upper one.
NativeBuckets::Side NativeSideOf(const std::vector<api::ExponentialBuckets::Bucket>& buckets) {
  NativeBuckets::Side side;
  for (const auto& [index, count] : buckets) {
    if (std::abs(int64_t{index}) < kNativeIndexMax)
      side.emplace_back(index + 1, static_cast<double>(count));
  }
  return side;
}

}  // namespace

absl::StatusOr<NativeBuckets> NativeBuckets::FromMessage(const prometheus::Histogram& message) {
  NativeBuckets native;
  native.schema = message.schema();
  native.is_gauge = message.reset_hint() == prometheus::Histogram::GAUGE;
  native.sum = message.sum();
  native.zero_threshold = message.zero_threshold();
  native.bounds.assign(message.custom_values().begin(), message.custom_values().end());
  if (native.schema == kCustomBucketsSchema) {
    if (!HasSoundCustomBuckets(message))
      return InvalidNative("give custom buckets ascending bounds, and only positive spans in them");
  } else if (native.schema < kNativeSchemaMin || native.schema > kNativeSchemaMax ||
             !native.bounds.empty()) {
    return InvalidNative("give it a schema from -4 to 8, or -53 for custom buckets");
  }
  const bool is_float = message.count_case() == prometheus::Histogram::kCountFloat;
  native.count = is_float ? message.count_float() : static_cast<double>(message.count_int());
  native.zero_count =
      is_float ? message.zero_count_float() : static_cast<double>(message.zero_count_int());
  NativeCounts positive;
  NativeCounts negative;
  if (is_float) {
    positive = message.positive_counts();
    negative = message.negative_counts();
  } else {
    // A value that is NaN is in no bucket.
    uint64_t total = message.zero_count_int();
    if (!SumUpDeltas(message.positive_deltas(), &positive, &total) ||
        !SumUpDeltas(message.negative_deltas(), &negative, &total) || total > message.count_int() ||
        (total < message.count_int() && !std::isnan(native.sum))) {
      return InvalidNative("let its buckets add up to its count, with none below 0");
    }
  }
  if (native.count < 0 || native.zero_count < 0 ||
      !PlaceCounts(message.positive_spans(), positive, &native.positive) ||
      !PlaceCounts(message.negative_spans(), negative, &native.negative)) {
    return InvalidNative("give it ascending spans, and a count of at least 0 for each bucket");
  }
  return native;
}

std::optional<NativeBuckets> NativeBuckets::FromCell(const api::Histogram& cell,
                                                     const NativeBuckets& like) {
  NativeBuckets values = like.Emptied();
  const api::ExponentialBuckets& exponential = cell.exponential();
  values.sum = cell.summary().sum;
  values.zero_count = static_cast<double>(exponential.zero_count);
  if (like.schema == kCustomBucketsSchema) {
    if (!exponential.empty()) return std::nullopt;
    for (const api::Span& span : cell.spans()) {
      const auto bound = std::lower_bound(like.bounds.begin(), like.bounds.end(), span.high);
      const Side one = {
          {static_cast<int32_t>(bound - like.bounds.begin()), static_cast<double>(span.count)}};
      if (span.count != 0) AddNativeSide(one, 0, 1, &values.positive);
    }
  } else if (!exponential.positive.empty() || !exponential.negative.empty()) {
    const int shift = exponential.scale - like.schema;
    if (shift < 0) return std::nullopt;
    AddNativeSide(NativeSideOf(exponential.positive), shift, 1, &values.positive);
    AddNativeSide(NativeSideOf(exponential.negative), shift, 1, &values.negative);
  }
  values.count = values.zero_count;
  for (const Side* side : {&values.positive, &values.negative}) {
    for (const auto& bucket : *side) values.count += bucket.second;
  }
  return values;
}

prometheus::Histogram NativeBuckets::ToMessage() const {
  prometheus::Histogram message;
  message.set_schema(schema);
  if (is_gauge) message.set_reset_hint(prometheus::Histogram::GAUGE);
  message.set_count_float(count);
  message.set_sum(sum);
  message.set_zero_threshold(zero_threshold);
  message.set_zero_count_float(zero_count);
  WriteNativeSide(positive, message.mutable_positive_spans(), message.mutable_positive_counts());
  WriteNativeSide(negative, message.mutable_negative_spans(), message.mutable_negative_counts());
  for (const double bound : bounds) message.add_custom_values(bound);
  return message;
}

NativeBuckets NativeBuckets::Emptied() const {
  NativeBuckets empty;
  empty.schema = schema;
  empty.is_gauge = is_gauge;
  empty.zero_threshold = zero_threshold;
  empty.bounds = bounds;
  return empty;
}

bool NativeBuckets::CanTake(const NativeBuckets& other) const {
  if (schema == kCustomBucketsSchema) return other.schema == schema && other.bounds == bounds;
  return other.schema >= schema && other.zero_threshold == zero_threshold;
}

void NativeBuckets::Add(const NativeBuckets& other, double factor) {
  count = std::max(0.0, count + factor * other.count);
  zero_count = std::max(0.0, zero_count + factor * other.zero_count);
  sum += factor * other.sum;
  AddNativeSide(other.positive, other.schema - schema, factor, &positive);
  AddNativeSide(other.negative, other.schema - schema, factor, &negative);
}

size_t NativeBuckets::MemoryBytes() const {
  return (positive.capacity() + negative.capacity()) * sizeof(Side::value_type) +
         bounds.capacity() * sizeof(double);
}

}  // namespace rasputin::server
