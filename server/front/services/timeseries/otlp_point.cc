// See otlp_point.h.

#include "server/front/services/timeseries/otlp_point.h"

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <limits>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "api/wire/field_head.h"
#include "api/wire/flat_fields.h"
#include "otlp/otlp.pb.h"

namespace rasputin::server {
namespace {

namespace otlp = ::opentelemetry::proto::collector::metrics::v1;
using api::BytesTag;
using api::NumberTag;
using storage::v1::RunningTotal;

constexpr uint64_t Fixed64Tag(uint32_t field) { return NumberTag(field) | 1; }

double DoubleOfBits(uint64_t bits) {
  double value = 0;
  std::memcpy(&value, &bits, sizeof(value));
  return value;
}

// Takes a field of a list of 64-bit numbers, which may be packed or not.
template <typename Take>
bool ForEachFixed64(const api::FlatFields& field, Take take) {
  if ((field.tag() & 7) == 1) take(field.number());
  const absl::string_view packed = field.bytes();
  if (packed.size() % 8 != 0) return false;
  for (size_t i = 0; i < packed.size(); i += 8) {
    uint64_t number = 0;
    api::DecodeFixed(packed.data() + i, packed.data() + packed.size(), 8, &number);
    take(number);
  }
  return true;
}

template <typename Message>
bool ReadCommonField(const api::FlatFields& field, OtlpPoint* point) {
  switch (field.tag()) {
    case BytesTag(Message::kAttributesFieldNumber):
      return point->attributes.Add(field.bytes());
    case Fixed64Tag(Message::kStartTimeUnixNanoFieldNumber):
      point->start_ns = field.number();
      break;
    case Fixed64Tag(Message::kTimeUnixNanoFieldNumber):
      point->time_ns = field.number();
      break;
    case NumberTag(Message::kFlagsFieldNumber):
      point->has_no_value = (field.number() & 1) != 0;
      break;
    default:
      break;
  }
  return true;
}

template <typename Message>
bool ReadHistogramField(const api::FlatFields& field, OtlpPoint* point) {
  const uint64_t tag = field.tag();
  RunningTotal& total = point->total;
  if (tag == Fixed64Tag(Message::kCountFieldNumber)) total.set_count(field.number());
  if (tag == Fixed64Tag(Message::kSumFieldNumber)) total.set_sum(DoubleOfBits(field.number()));
  if (tag == Fixed64Tag(Message::kMinFieldNumber)) total.set_min(DoubleOfBits(field.number()));
  if (tag == Fixed64Tag(Message::kMaxFieldNumber)) total.set_max(DoubleOfBits(field.number()));
  return ReadCommonField<Message>(field, point);
}

bool ReadNumberField(const api::FlatFields& field, OtlpPoint* point) {
  using Message = otlp::NumberDataPoint;
  if (field.tag() == Fixed64Tag(Message::kAsDoubleFieldNumber))
    point->total.set_sum(DoubleOfBits(field.number()));
  if (field.tag() == Fixed64Tag(Message::kAsIntFieldNumber))
    point->total.set_sum(static_cast<double>(static_cast<int64_t>(field.number())));
  return ReadCommonField<Message>(field, point);
}

bool ReadExplicitField(const api::FlatFields& field, OtlpPoint* point) {
  using Message = otlp::HistogramDataPoint;
  RunningTotal& total = point->total;
  if (field.tag() >> 3 == Message::kBucketCountsFieldNumber)
    return ForEachFixed64(field, [&total](uint64_t count) { total.add_counts(count); });
  if (field.tag() >> 3 == Message::kExplicitBoundsFieldNumber)
    return ForEachFixed64(field, [&total](uint64_t bits) { total.add_bounds(DoubleOfBits(bits)); });
  return ReadHistogramField<Message>(field, point);
}

bool ReadExponentialField(const api::FlatFields& field, OtlpPoint* point) {
  using Message = otlp::ExponentialHistogramDataPoint;
  RunningTotal& total = point->total;
  const auto bytes = static_cast<int>(field.bytes().size());
  const auto zigzag = static_cast<uint32_t>(field.number());
  switch (field.tag()) {
    // A Side has the fields of OTLP's Buckets.
    case BytesTag(Message::kPositiveFieldNumber):
      return total.mutable_positive()->ParseFromArray(field.bytes().data(), bytes);
    case BytesTag(Message::kNegativeFieldNumber):
      return total.mutable_negative()->ParseFromArray(field.bytes().data(), bytes);
    case NumberTag(Message::kScaleFieldNumber):
      total.set_scale(static_cast<int32_t>(zigzag >> 1) ^ -static_cast<int32_t>(zigzag & 1));
      return true;
    case Fixed64Tag(Message::kZeroCountFieldNumber):
      total.set_zero_count(field.number());
      return true;
    case Fixed64Tag(Message::kZeroThresholdFieldNumber):
      total.set_zero_threshold(DoubleOfBits(field.number()));
      return true;
    default:
      return ReadHistogramField<Message>(field, point);
  }
}

bool ReadSummaryField(const api::FlatFields& field, OtlpPoint* point) {
  using Message = otlp::SummaryDataPoint;
  const uint64_t tag = field.tag();
  if (tag == Fixed64Tag(Message::kCountFieldNumber)) point->total.set_count(field.number());
  if (tag == Fixed64Tag(Message::kSumFieldNumber))
    point->total.set_sum(DoubleOfBits(field.number()));
  if (tag != BytesTag(Message::kQuantileValuesFieldNumber))
    return ReadCommonField<Message>(field, point);
  Message::ValueAtQuantile one;
  if (!one.ParseFromArray(field.bytes().data(), static_cast<int>(field.bytes().size())))
    return false;
  point->quantiles.push_back({one.quantile(), one.value()});
  return true;
}

// Brings the forms that senders use to those of a RunningTotal.
void SettleHistogram(RunningTotal* total) {
  // Without values, some senders give infinite extremes.
  if (total->count() == 0) {
    total->clear_min();
    total->clear_max();
  }
  if (total->shape() != RunningTotal::SHAPE_EXPLICIT) return;
  if (total->counts().empty() && (total->bounds().empty() || total->count() == 0)) {
    while (total->counts_size() < total->bounds_size()) total->add_counts(0);
    total->add_counts(total->count());
  }
  const int bounds = total->bounds_size();
  if (bounds > 0 && total->bounds(bounds - 1) == std::numeric_limits<double>::infinity()) {
    total->mutable_bounds()->RemoveLast();
    if (total->counts_size() == bounds + 1 && total->counts(bounds) == 0)
      total->mutable_counts()->RemoveLast();
  }
  // Some senders leave out the bucket above the last bound.
  if (total->counts().empty() || total->counts_size() != total->bounds_size()) return;
  uint64_t above = total->count();
  for (const uint64_t count : total->counts()) above -= std::min(above, count);
  total->add_counts(above);
}

}  // namespace

absl::Status OtlpPoint::Read(uint32_t kind, absl::string_view bytes) {
  attributes.Clear();
  start_ns = time_ns = 0;
  has_no_value = false;
  total.Clear();
  quantiles.clear();
  if (bytes.size() > kOtlpPartBytesMax) return MalformedOtlpPart();
  auto* read = &ReadNumberField;
  if (kind == otlp::Metric::kExponentialHistogram) {
    read = &ReadExponentialField;
    total.set_shape(RunningTotal::SHAPE_EXPONENTIAL);
  } else if (kind == otlp::Metric::kHistogram || kind == otlp::Metric::kSummary) {
    read = kind == otlp::Metric::kSummary ? &ReadSummaryField : &ReadExplicitField;
    total.set_shape(RunningTotal::SHAPE_EXPLICIT);
  }
  api::FlatFields fields(bytes);
  while (fields.Next()) {
    if (!read(fields, this)) return MalformedOtlpPart();
  }
  if (!fields.ok()) return MalformedOtlpPart();
  SettleHistogram(&total);
  return absl::OkStatus();
}

}  // namespace rasputin::server
