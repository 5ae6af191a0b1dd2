// See otlp_reader.h.

#include "server/front/calls/timeseries/otlp_reader.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/strings/string_view.h"
#include "api/timeseries/histogram.h"
#include "api/timeseries/series.h"
#include "otlp/otlp.pb.h"

namespace rasputin::server {
namespace {

namespace otlp = ::opentelemetry::proto::collector::metrics::v1;

constexpr size_t kMessageBytesMax = 16 << 20;
constexpr size_t kPointsMax = 100'000;
// Parsing a point or a resource can take fifty times its size.
constexpr size_t kPartBytesMax = 256 << 10;
constexpr size_t kPortionBytes = 1 << 20;
constexpr size_t kReasonBytes = 1024;
constexpr uint32_t kNoRecordedValue = 1;

// Returns false if the bytes are malformed, or as soon as `visit` does.
template <typename Visit>
bool ForEachField(kv::WireReader message, uint32_t field, Visit visit) {
  while (message.Next()) {
    if (message.field() == field && message.type() == kv::WireType::kBytes && !visit(message))
      return false;
  }
  return message.ok();
}

kv::ByteSpan SpanOf(const kv::WireReader& message, uint32_t field) {
  kv::ByteSpan span;
  ForEachField(message, field, [&span](const kv::WireReader& found) {
    span = found.span();
    return true;
  });
  return span;
}

uint64_t NumberOf(kv::WireReader message, uint32_t field) {
  uint64_t number = 0;
  while (message.Next()) {
    if (message.field() == field && message.type() == kv::WireType::kVarint)
      number = message.number();
  }
  return number;
}

// A cumulative sum that can fall, such as the length of a queue, is a gauge. Exporters send it so
// even if they prefer deltas.
bool IsCumulative(uint32_t kind, const kv::WireReader& list) {
  if (kind == otlp::Metric::kGauge) return false;
  if (NumberOf(list, otlp::Numbers::kAggregationTemporalityFieldNumber) ==
      otlp::AGGREGATION_TEMPORALITY_DELTA)
    return false;
  return kind != otlp::Metric::kSum || NumberOf(list, otlp::Numbers::kIsMonotonicFieldNumber) != 0;
}

absl::Status ParsePart(absl::string_view bytes, google::protobuf::MessageLite* part) {
  if (bytes.size() <= kPartBytesMax &&
      part->ParseFromArray(bytes.data(), static_cast<int>(bytes.size())))
    return absl::OkStatus();
  return absl::InvalidArgumentError(
      "a point or its resource is malformed or exceeds 256 KiB: use short attributes in UTF-8");
}

std::string TextOf(const otlp::AnyValue& value) {
  switch (value.value_case()) {
    case otlp::AnyValue::kBoolValue:
      return value.bool_value() ? "true" : "false";
    case otlp::AnyValue::kIntValue:
      return absl::StrCat(value.int_value());
    case otlp::AnyValue::kDoubleValue:
      return absl::StrFormat("%.15g", value.double_value());
    case otlp::AnyValue::kBytesValue:
      return absl::BytesToHexString(value.bytes_value());
    case otlp::AnyValue::kArrayValue:
      return absl::StrJoin(
          value.array_value().values(), ",",
          [](std::string* out, const otlp::AnyValue& one) { *out += TextOf(one); });
    default:
      return value.string_value();
  }
}

// Returns 2^exponent, cut to the recordable values, without the library's pow.
double PowerOfTwo(double exponent) {
  exponent = std::clamp(exponent, -64.0, 64.0);
  auto whole = static_cast<int>(exponent);
  const double x = (exponent - whole) * 0.6931471805599453;
  double power = 1;
  for (int n = 12; n > 0; --n) power = 1 + power * x / n;
  for (; whole > 0; --whole) power *= 2;
  for (; whole < 0; ++whole) power /= 2;
  return std::min(power, api::kValueMax);
}

// So many values of a histogram are taken to be `value`.
struct Heap {
  double value;
  uint64_t count;
};

// Counts ascending heaps, and keeps the point's exact sum, least and greatest value if it has them.
template <typename Point>
bool CountHeaps(const Point& point, const std::vector<Heap>& heaps, api::Histogram* histogram) {
  const double min = point.has_min() ? point.min() : -api::kValueMax;
  const double max = point.has_max() ? point.max() : api::kValueMax;
  if (!api::IsRecordable(min) || !api::IsRecordable(max) || min > max) return false;
  for (Heap heap : heaps) {
    if (heap.count == 0) continue;
    heap.value = std::clamp(heap.value, min, max);
    if (!api::IsRecordable(heap.value)) return false;
    if (point.has_min() && histogram->empty()) {
      histogram->Add(min, 0);
      --heap.count;
    }
    const bool has_max = point.has_max() && heap.count > 0 &&
                         histogram->summary().count + heap.count == point.count();
    histogram->Add(heap.value, 0, heap.count - (has_max ? 1 : 0));
    if (has_max) histogram->Add(max, 0);
  }
  return histogram->summary().count == point.count() &&
         (!point.has_sum() || histogram->SetSum(point.sum()));
}

// These return false if the point's numbers are impossible.
bool Count(const otlp::NumberDataPoint& point, api::Histogram* histogram) {
  const double value = point.has_as_int() ? static_cast<double>(point.as_int()) : point.as_double();
  if (point.value_case() == otlp::NumberDataPoint::VALUE_NOT_SET || !api::IsRecordable(value))
    return false;
  histogram->Add(value, 0);
  return true;
}

bool Count(const otlp::HistogramDataPoint& point, api::Histogram* histogram) {
  if (point.count() == 0) return true;
  const int bounds = point.explicit_bounds_size();
  if (bounds == 0) {
    return CountHeaps(point, {{point.sum() / static_cast<double>(point.count()), point.count()}},
                      histogram);
  }
  if (point.bucket_counts_size() != bounds + 1) return false;
  std::vector<Heap> heaps;
  for (int i = 0; i <= bounds; ++i) {
    double low = point.explicit_bounds(std::max(i - 1, 0));
    double high = point.explicit_bounds(std::min(i, bounds - 1));
    if (point.has_min() && (i == 0 || point.min() > low)) low = point.min();
    if (point.has_max() && (i == bounds || point.max() < high)) high = point.max();
    heaps.push_back({(low + high) / 2, point.bucket_counts(i)});
  }
  return CountHeaps(point, heaps, histogram);
}

bool Count(const otlp::ExponentialHistogramDataPoint& point, api::Histogram* histogram) {
  if (point.count() == 0) return true;
  const double width = 1 / PowerOfTwo(point.scale());
  std::vector<Heap> heaps;
  const auto add = [&](double sign, const otlp::ExponentialHistogramDataPoint::Buckets& side,
                       int i) {
    heaps.push_back({sign * PowerOfTwo((side.offset() + 0.5 + i) * width), side.bucket_counts(i)});
  };
  for (int i = point.negative().bucket_counts_size() - 1; i >= 0; --i) add(-1, point.negative(), i);
  heaps.push_back({0, point.zero_count()});
  for (int i = 0; i < point.positive().bucket_counts_size(); ++i) add(1, point.positive(), i);
  return CountHeaps(point, heaps, histogram);
}

// `named` has the metric and the labels of the resource.
template <typename Point>
absl::Status AddCell(absl::string_view bytes, timeseries::v1::Cell* named, RecordedCells* cells) {
  Point point;
  if (absl::Status status = ParsePart(bytes, &point); !status.ok()) return status;
  if ((point.flags() & kNoRecordedValue) != 0) return absl::OkStatus();
  // Without a time, a new export could not be told from a repeated one.
  const uint64_t time_ms = point.time_unix_nano() / 1'000'000;
  if (time_ms == 0) return absl::InvalidArgumentError("give each point its time_unix_nano");
  api::Histogram histogram;
  if (!Count(point, &histogram)) {
    return absl::InvalidArgumentError(
        "a point has no value, NaN, a value beyond 2^64, or counts that do not add up: check its "
        "instrument");
  }
  if (histogram.empty()) return absl::OkStatus();
  histogram.set_last_time_ms(time_ms);
  for (const otlp::KeyValue& attribute : point.attributes()) {
    (*named->mutable_labels())[attribute.key()] = TextOf(attribute.value());
  }
  absl::StatusOr<std::string> series = api::SeriesKey(*named);
  if (!series.ok()) return series.status();
  storage::v1::RecordedCell& cell = cells->emplace_back();
  cell.set_place(static_cast<uint32_t>(cells->size() - 1));
  cell.set_series(*std::move(series));
  cell.set_time_ms(time_ms);
  cell.set_histogram(histogram.Encode());
  return absl::OkStatus();
}

}  // namespace

absl::Status OtlpReader::Open(absl::Cord message) {
  message_ = std::move(message);
  if (message_.size() <= kMessageBytesMax) {
    message_.Flatten();
    const auto find = [this](const kv::WireReader& field) {
      return FindInResource(field.Message());
    };
    if (ForEachField(kv::WireReader(message_),
                     otlp::ExportMetricsServiceRequest::kResourceMetricsFieldNumber, find))
      return absl::OkStatus();
    if (points_.size() <= kPointsMax) {
      return absl::InvalidArgumentError(
          "the bytes are not an ExportMetricsServiceRequest: send OTLP over gRPC");
    }
  }
  return absl::InvalidArgumentError(absl::StrCat(
      "an export may have ", kMessageBytesMax, " bytes and ", kPointsMax,
      " points: lower the exporter's batch size, such as send_batch_max_size in the Collector"));
}

bool OtlpReader::FindInResource(const kv::WireReader& resource) {
  Point point;
  point.resource = SpanOf(resource, otlp::ResourceMetrics::kResourceFieldNumber);
  const auto in_metric = [&](const kv::WireReader& field) {
    return FindInMetric(field.Message(), point);
  };
  const auto in_scope = [&](const kv::WireReader& field) {
    return ForEachField(field.Message(), otlp::ScopeMetrics::kMetricsFieldNumber, in_metric);
  };
  return ForEachField(resource, otlp::ResourceMetrics::kScopeMetricsFieldNumber, in_scope);
}

bool OtlpReader::FindInMetric(const kv::WireReader& metric, Point point) {
  point.name = SpanOf(metric, otlp::Metric::kNameFieldNumber);
  const auto add = [&](const kv::WireReader& field) {
    point.bytes = field.span();
    points_.push_back(point);
    return points_.size() <= kPointsMax;
  };
  const auto in_list = [&](const kv::WireReader& field) {
    point.kind = field.field();
    point.cumulative = IsCumulative(point.kind, field.Message());
    return ForEachField(field.Message(), otlp::Numbers::kDataPointsFieldNumber, add);
  };
  for (const uint32_t kind : {otlp::Metric::kGauge, otlp::Metric::kSum, otlp::Metric::kHistogram,
                              otlp::Metric::kExponentialHistogram, otlp::Metric::kSummary}) {
    if (!ForEachField(metric, kind, in_list)) return false;
  }
  return true;
}

absl::string_view OtlpReader::View(kv::ByteSpan span) const {
  return message_.TryFlat()->substr(span.offset, span.size);
}

// This is FNV-1a. Abseil's hash would differ between processes.
uint64_t OtlpReader::Fingerprint() const {
  uint64_t hash = 0xcbf29ce484222325;
  for (const char byte : View({0, message_.size()}))
    hash = (hash ^ static_cast<uint8_t>(byte)) * 0x100000001b3;
  return hash;
}

// Only attributes that say who sends become labels. Others, such as a command line, are too long.
absl::Status OtlpReader::ReadResource(kv::ByteSpan resource) {
  resource_labels_.Clear();
  otlp::Resource parsed;
  if (absl::Status status = ParsePart(View(resource), &parsed); !status.ok()) return status;
  for (const otlp::KeyValue& attribute : parsed.attributes()) {
    const std::string& key = attribute.key();
    if (key == "service.name" || key == "service.namespace" || key == "service.instance.id" ||
        key == "host.name") {
      (*resource_labels_.mutable_labels())[key] = TextOf(attribute.value());
    }
  }
  resource_labels_.set_metric("?");
  return api::SeriesKey(resource_labels_).status();
}

absl::Status OtlpReader::Convert(const Point& point, RecordedCells* cells) {
  if (point.kind == otlp::Metric::kSummary)
    return absl::InvalidArgumentError("summaries cannot be added up: send histograms");
  if (point.cumulative) {
    return absl::InvalidArgumentError(
        "cumulative points are not taken: set "
        "OTEL_EXPORTER_OTLP_METRICS_TEMPORALITY_PREFERENCE=delta, or use the Collector's processor "
        "cumulativetodelta");
  }
  if (point.name.size > api::kSeriesBytesMax)
    return absl::InvalidArgumentError("give each metric a name of at most 1 KiB");
  if (std::exchange(resource_offset_, point.resource.offset) != point.resource.offset)
    resource_status_ = ReadResource(point.resource);
  if (!resource_status_.ok()) return resource_status_;
  timeseries::v1::Cell named = resource_labels_;
  named.set_metric(std::string(View(point.name)));
  switch (point.kind) {
    case otlp::Metric::kHistogram:
      return AddCell<otlp::HistogramDataPoint>(View(point.bytes), &named, cells);
    case otlp::Metric::kExponentialHistogram:
      return AddCell<otlp::ExponentialHistogramDataPoint>(View(point.bytes), &named, cells);
    default:
      return AddCell<otlp::NumberDataPoint>(View(point.bytes), &named, cells);
  }
}

RecordedCells OtlpReader::Next() {
  RecordedCells cells;
  for (size_t taken = 0, bytes = 0;
       !AtEnd() && taken < api::kRecordCellsMax && bytes < kPortionBytes; ++taken) {
    const Point& point = points_[next_++];
    bytes +=
        point.bytes.size + (point.resource.offset == resource_offset_ ? 0 : point.resource.size);
    if (const absl::Status status = Convert(point, &cells); !status.ok())
      Reject(1, status.message());
  }
  return cells;
}

void OtlpReader::Reject(size_t points, absl::string_view reason) {
  rejected_ += points;
  if (reasons_.size() >= kReasonBytes || absl::StrContains(reasons_, reason)) return;
  absl::StrAppend(&reasons_, reasons_.empty() ? "" : "; ", reason);
}

absl::Cord OtlpReader::Response() const {
  otlp::ExportMetricsServiceResponse response;
  if (rejected_ > 0) {
    response.mutable_partial_success()->set_rejected_data_points(static_cast<int64_t>(rejected_));
    response.mutable_partial_success()->set_error_message(reasons_);
  }
  return absl::Cord(response.SerializeAsString());
}

}  // namespace rasputin::server
