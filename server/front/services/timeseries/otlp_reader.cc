// See otlp_reader.h.

#include "server/front/services/timeseries/otlp_reader.h"

#include <glog/logging.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/timeseries/cell_parts.h"
#include "api/wire/flat_fields.h"
#include "kv/timeseries/running_total.h"
#include "kv/timeseries/series_end.h"
#include "otlp/otlp.pb.h"
#include "server/front/calls/call_status.h"
#include "server/front/services/timeseries/label_leases.h"

namespace rasputin::server {
namespace {

namespace otlp = ::opentelemetry::proto::collector::metrics::v1;

// Go's SDK dates a stream from the creation of its instrument, so a new one may look this old.
constexpr uint64_t kYoungSdkMs = 60 * 60 * 1000;
constexpr size_t kExportBytesMax = 16 << 20;
constexpr size_t kExportPointsMax = 100'000;
constexpr size_t kSummaryQuantilesMax = 100;
constexpr uint64_t kPointNanosecondsPerMs = 1'000'000;
// A stream that began before its collection chose other labels goes on in a new series. It is
// expected there within this time.
constexpr uint64_t kRelabelledWithinMs = 10 * 60 * 1000;
constexpr uint64_t kTargetInfoEveryMs = 60'000;
// The times of the points of one export differ by less.
constexpr uint64_t kOneExportMs = 1000;

// Returns false if the bytes are malformed, or as soon as `visit` does.
template <typename Visit>
bool ForEachOtlpField(absl::string_view message, uint32_t field, Visit visit) {
  api::FlatFields fields(message);
  while (fields.Next()) {
    if (fields.tag() == api::BytesTag(field) && !visit(fields.bytes())) return false;
  }
  return fields.ok();
}

uint32_t CountQuantiles(absl::string_view summary_point) {
  uint32_t count = 0;
  ForEachOtlpField(summary_point, otlp::SummaryDataPoint::kQuantileValuesFieldNumber,
                   [&count](absl::string_view) { return ++count < kSummaryQuantilesMax; });
  return count;
}

// Such scopes are otelcol/hostmetricsreceiver/cpu, or the path of the receiver's Go module.
bool IsCollectorsReceiver(absl::string_view scope) {
  return absl::StrContains(scope, "receiver") &&
         (absl::StartsWith(scope, "otelcol") ||
          absl::StrContains(scope, "opentelemetry-collector"));
}

// Returns the shortest exact decimal, as Prometheus writes it.
std::string QuantileLabel(double quantile) {
  if (!(quantile >= 1e-9 && quantile <= 1)) return absl::StrCat(quantile);
  std::array<char, 32> text{};
  char* const end = text.data() + text.size();
  return {text.data(), std::to_chars(text.data(), end, quantile, std::chars_format::fixed).ptr};
}

absl::Status ImpossiblePoint() {
  return absl::InvalidArgumentError(
      "a point has no value, NaN, a value beyond 2^64, or counts that do not add up: check its "
      "instrument");
}

// Keeps the state of a last point small. A cell would join these buckets anyway.
void CoarsenExponential(storage::v1::RunningTotal* total) {
  if (total->shape() != storage::v1::RunningTotal::SHAPE_EXPONENTIAL) return;
  int32_t scale = std::min(total->scale(), api::kExponentialScaleMax);
  const size_t buckets = total->positive().counts_size() + total->negative().counts_size();
  while (scale > api::kExponentialScaleMin &&
         buckets >> (total->scale() - scale) > api::kExponentialBucketsMax) {
    --scale;
  }
  kv::LowerScale(scale, total);
}

}  // namespace

absl::Status OtlpReader::Open(absl::Cord message, IngestTarget target) {
  message_ = std::move(message);
  target_ = std::move(target);
  choice_.emplace(target_.options);
  if (message_.size() <= kExportBytesMax) {
    if (ForEachOtlpField(message_.Flatten(),
                         otlp::ExportMetricsServiceRequest::kResourceMetricsFieldNumber,
                         [this](absl::string_view field) { return FindInResource(field); })) {
      return absl::OkStatus();
    }
    if (cells_max_ <= kExportPointsMax) {
      return absl::InvalidArgumentError(
          "the bytes are not an ExportMetricsServiceRequest: send the metrics of OTLP");
    }
  }
  return absl::InvalidArgumentError(absl::StrCat(
      "an export may have ", kExportBytesMax, " bytes and ", kExportPointsMax,
      " points: lower the exporter's batch size, such as send_batch_max_size in the Collector"));
}

bool OtlpReader::FindInResource(absl::string_view resource_metrics) {
  PointList list;
  list.resource = api::FindBytes(resource_metrics, otlp::ResourceMetrics::kResourceFieldNumber);
  const auto in_metric = [&](absl::string_view metric) { return FindInMetric(metric, list); };
  const auto in_scope = [&](absl::string_view scope_metrics) {
    list.scope = api::FindBytes(scope_metrics, otlp::ScopeMetrics::kScopeFieldNumber);
    return ForEachOtlpField(scope_metrics, otlp::ScopeMetrics::kMetricsFieldNumber, in_metric);
  };
  const bool ok =
      ForEachOtlpField(resource_metrics, otlp::ResourceMetrics::kScopeMetricsFieldNumber, in_scope);
  idle_resource_ = points_.empty() ? list.resource : absl::string_view();
  return ok;
}

bool OtlpReader::FindInMetric(absl::string_view metric, PointList list) {
  list.name = api::FindBytes(metric, otlp::Metric::kNameFieldNumber);
  list.unit = api::FindBytes(metric, otlp::Metric::kUnitFieldNumber);
  if (list.unit.size() > api::kUnitBytesMax) list.unit = {};
  list.is_of_host =
      absl::StartsWith(list.name, "system.") || absl::StartsWith(list.name, "container.");
  const auto add = [&](absl::string_view point) {
    const uint32_t cells = 1 + (list.kind == otlp::Metric::kSummary ? CountQuantiles(point) : 0);
    points_.push_back({point, static_cast<uint32_t>(lists_.size()), cells});
    cells_max_ += cells;
    return cells_max_ <= kExportPointsMax;
  };
  const auto in_list = [&](absl::string_view points) {
    const bool is_delta =
        list.kind != otlp::Metric::kSummary &&
        api::FindNumber(points, otlp::Numbers::kAggregationTemporalityFieldNumber) ==
            otlp::AGGREGATION_TEMPORALITY_DELTA;
    // A cumulative sum that can fall, such as the length of a queue, is a gauge.
    list.is_gauge = list.kind == otlp::Metric::kGauge ||
                    (list.kind == otlp::Metric::kSum && !is_delta &&
                     api::FindNumber(points, otlp::Numbers::kIsMonotonicFieldNumber) == 0);
    list.is_cumulative = !list.is_gauge && !is_delta;
    if (list.is_gauge && list.kind == otlp::Metric::kSum && list.unit == "1")
      list.unit = kCountedUnit;
    const size_t before = points_.size();
    const bool ok = ForEachOtlpField(points, otlp::Numbers::kDataPointsFieldNumber, add);
    if (points_.size() > before) lists_.push_back(list);
    return ok;
  };
  for (const uint32_t kind : {otlp::Metric::kGauge, otlp::Metric::kSum, otlp::Metric::kHistogram,
                              otlp::Metric::kExponentialHistogram, otlp::Metric::kSummary}) {
    list.kind = kind;
    if (!ForEachOtlpField(metric, kind, in_list)) return false;
  }
  return true;
}

// This is FNV-1a, in all versions. Abseil's hash would differ between processes.
std::optional<uint64_t> OtlpReader::Fingerprint() const {
  if (std::all_of(lists_.begin(), lists_.end(), [](const PointList& list) {
        return list.is_cumulative && list.kind != otlp::Metric::kSummary;
      })) {
    return std::nullopt;
  }
  uint64_t hash = 0xcbf29ce484222325;
  for (const absl::string_view chunk : message_.Chunks()) {
    for (const char byte : chunk) hash = (hash ^ static_cast<uint8_t>(byte)) * 0x100000001b3;
  }
  return hash;
}

size_t OtlpReader::EnterResource(absl::string_view resource) {
  if (std::exchange(resource_bytes_, resource.data()) == resource.data()) return 0;
  resource_.Read(resource, *choice_);
  return resource.size();
}

size_t OtlpReader::EnterList(uint32_t index) {
  if (std::exchange(list_, index) == index) return 0;
  const PointList& list = lists_[index];
  const size_t bytes = EnterResource(list.resource);
  if (std::exchange(scope_, list.scope.data()) != list.scope.data()) {
    using Scope = otlp::InstrumentationScope;
    scope_status_ = point_.attributes.Read(list.scope, Scope::kAttributesFieldNumber);
    const absl::string_view name = api::FindBytes(list.scope, Scope::kNameFieldNumber);
    is_scraped_ = IsCollectorsReceiver(name);
    // Such a component, as spanmetricsconnector, copies the resource of the SDK's spans.
    is_derived_ = absl::EndsWith(name, "connector") || absl::EndsWith(name, "processor");
    library_hash_ = MixIntoHash(point_.attributes.hash(), name);
    scope_hash_ =
        MixIntoHash(library_hash_, api::FindBytes(list.scope, Scope::kVersionFieldNumber));
  }
  const auto hash_with = [&](uint64_t resource) {
    return MixIntoHash(MixIntoHash(MixIntoHash(resource, list.unit), scope_hash_), list.kind);
  };
  list_hash_ = hash_with(resource_.attributes.hash());
  declared_list_hash_ =
      hash_with(IsOfInstance() ? resource_.declared_hash : resource_.attributes.identity_hash());
  return bytes;
}

// Of two labels with one name the later one holds, so a point's attribute wins.
absl::StatusOr<std::string> OtlpReader::SeriesOfPoint(absl::string_view metric,
                                                      absl::string_view quantile) {
  own_labels_ = point_.attributes.labels();
  if (!quantile.empty()) own_labels_.emplace_back("quantile", quantile);
  SortByName(&own_labels_);
  labels_.clear();
  std::merge(resource_.labels.begin(), resource_.labels.end(), own_labels_.begin(),
             own_labels_.end(), std::back_inserter(labels_), HasEarlierName);
  const auto kept = std::unique(labels_.rbegin(), labels_.rend(),
                                [](const auto& a, const auto& b) { return a.first == b.first; });
  labels_.erase(labels_.begin(), kept.base());
  return api::SeriesKey(metric, &labels_);
}

std::string OtlpReader::EncodeGauge(double value, absl::string_view unit) {
  histogram_.Clear();
  histogram_.Describe(api::MetricKind::kGauge, unit);
  histogram_.Add(value, point_.time_ns / kPointNanosecondsPerMs);
  return histogram_.Encode();
}

std::string OtlpReader::EncodeEnd(api::MetricKind kind, absl::string_view unit) {
  histogram_.Clear();
  histogram_.Describe(kind, unit);
  kv::NoteEnd(point_.time_ns / kPointNanosecondsPerMs, &histogram_);
  return histogram_.Encode();
}

absl::Status OtlpReader::MakeCumulative(const PointList& list, storage::v1::RecordedCell* cell) {
  CoarsenExponential(&point_.total);
  point_.total.set_is_summary(list.kind == otlp::Metric::kSummary);
  // This has what stays when a Collector describes the same counter in another way.
  if (point_.start_ns != 0) {
    uint64_t identity = MixIntoHash(MixIntoHash(library_hash_, list.unit), resource_.pid_hash);
    identity = MixIntoHash(MixIntoHash(identity, point_.start_ns), point_.attributes.hash());
    cell->set_lineage(std::max<uint32_t>(static_cast<uint32_t>(identity), 1));
  }
  // [C-57] Without this field, a fill could not tell that an old stream has been counted again.
  point_.total.set_counts_first_total(resource_.counts_first_totals);
  CHECK(point_.total.SerializeToString(cell->mutable_total()));
  constexpr size_t kAddedBytes = 36;  // The node adds `born_after_ms`, and a term or a lineage.
  if (cell->total().size() + kAddedBytes > api::kLastPointStateBytesMax) {
    return absl::InvalidArgumentError(
        "the buckets of a cumulative point exceed 32 KiB: give its histogram at most 1,000");
  }
  const auto stream_in = [this](uint64_t list_hash) {
    return std::max<uint64_t>(
        MixIntoHash(MixIntoHash(list_hash, point_.start_ns), point_.attributes.hash()), 1);
  };
  cell->set_stream(stream_in(list_hash_));
  if (declared_list_hash_ != list_hash_ && point_.start_ns != 0) {
    cell->set_former_stream(cell->stream());
    cell->set_stream(stream_in(declared_list_hash_));
  }
  cell->set_nanoseconds(static_cast<uint32_t>(point_.time_ns % kPointNanosecondsPerMs));
  if (!list.unit.empty()) cell->set_unit(list.unit.data(), list.unit.size());
  cell->set_may_be_counted(MayHavePast(list));
  cell->set_is_of_sdk(IsOfSdk());
  return absl::OkStatus();
}

bool OtlpReader::MayHavePast(const PointList& list) const {
  const uint64_t start_ms = point_.start_ns / kPointNanosecondsPerMs;
  const uint64_t time_ms = point_.time_ns / kPointNanosecondsPerMs;
  // With equal times, a Collector says that it does not know the start, as after its own restart.
  // An SDK knows it, and gives equal times if its clock is coarse.
  const bool knows_start = resource_.is_sdk && !is_scraped_;
  if (point_.start_ns == 0 || (point_.start_ns == point_.time_ns && !knows_start)) return true;
  const uint64_t changed_ms = target_.options.resource_attributes_changed_ms();
  if (start_ms < changed_ms && time_ms < changed_ms + kRelabelledWithinMs) return true;
  // A start that lies far ahead is wrong, and says nothing about the age.
  const uint64_t apart_ms = std::max(time_ms, start_ms) - std::min(time_ms, start_ms);
  if (is_scraped_) return apart_ms > kYoungStreamMs;
  if (point_.total.counts_first_total()) return false;
  return list.is_of_host || apart_ms > kYoungStreamMs;
}

void OtlpReader::NoteStart(const PointList& list, size_t cell, CellPortion* portion) const {
  // A receiver finds an old counter whenever its version or its settings change.
  if (is_scraped_ || point_.start_ns == 0) return;
  if (point_.start_ns == point_.time_ns && !resource_.is_sdk) return;
  StartedPoint point{cell, MixIntoHash(MixIntoHash(list_hash_, list.name), point_.start_ns),
                     resource_.attributes.hash()};
  if (list.is_of_host) {
    point.proof = StartedPoint::Proof::kNone;
  } else if (IsOfSdk() && point_.start_ns <= point_.time_ns &&
             (point_.time_ns - point_.start_ns) / kPointNanosecondsPerMs <= kYoungSdkMs) {
    point.proof = StartedPoint::Proof::kResource;
  }
  if (IsOfInstance()) {
    point.lease = LeaseOfStream(portion->cells[cell].stream(), list.name);
    point.labels = resource_.labels_hash;
    point.age_ms =
        (point_.time_ns - std::min(point_.time_ns, point_.start_ns)) / kPointNanosecondsPerMs;
  }
  portion->started.push_back(point);
}

void OtlpReader::NoteExport(const PointList& list, CellPortion* portion) const {
  const uint64_t resource = resource_.attributes.hash();
  if (portion->exports.empty() || portion->exports.back().resource != resource) {
    portion->exports.push_back(
        {resource, point_.time_ns / kPointNanosecondsPerMs, resource_.declared_hash,
         resource_.has_instance_id ? resource_.labels_hash : resource, list.resource});
  }
  SdkExport& sent = portion->exports.back();
  // [C-66] The running totals of an instance count once, but its gauges have a series for each
  // label.
  if (!(resource_.has_instance_id ? list.is_gauge : list.is_cumulative) || point_.start_ns == 0)
    return;
  if (sent.start_ns != 0 && sent.start_ns <= point_.start_ns) return;
  sent.start_ns = point_.start_ns;
  sent.metric = list.name;
}

// A Collector's version or a further attribute must not make a second process of one.
bool OtlpReader::MakeShare(const PointList& list, storage::v1::RecordedCell* cell) const {
  if (!list.is_gauge || list.kind != otlp::Metric::kSum) return false;
  uint64_t process = resource_.process_hash;
  if (resource_.pid_hash == 0 && (resource_.has_instance_label || is_scraped_)) return false;
  // Some SDKs say nothing of their process but its start.
  if (process == 0 && resource_.is_sdk) process = point_.start_ns;
  if (process == 0) return false;
  cell->set_stream(std::max<uint64_t>(MixIntoHash(library_hash_, process), 1));
  cell->set_share_start_ms(point_.start_ns / kPointNanosecondsPerMs);
  if (!list.unit.empty()) cell->set_unit(list.unit.data(), list.unit.size());
  if (!point_.has_no_value) cell->set_total(point_.total.SerializeAsString());
  return true;
}

// The quantiles of a summary cannot be added up, so they are gauges. NaN means that there is none.
absl::Status OtlpReader::AddQuantiles(const PointList& list, CellPortion* portion) {
  if (point_.quantiles.size() > kSummaryQuantilesMax)
    return absl::InvalidArgumentError("give a summary at most 100 quantiles");
  const std::string metric = absl::StrCat(list.name, ".quantile");
  for (const OtlpPoint::Quantile& one : point_.quantiles) {
    if (!point_.has_no_value && std::isnan(one.value)) continue;
    if (!point_.has_no_value && !api::IsRecordable(one.value)) return ImpossiblePoint();
    absl::StatusOr<std::string> series = SeriesOfPoint(metric, QuantileLabel(one.quantile));
    if (!series.ok()) return series.status();
    storage::v1::RecordedCell& cell = portion->cells.emplace_back();
    cell.set_series(*std::move(series));
    cell.set_time_ms(point_.time_ns / kPointNanosecondsPerMs);
    cell.set_histogram(point_.has_no_value ? EncodeEnd(api::MetricKind::kGauge, list.unit)
                                           : EncodeGauge(one.value, list.unit));
  }
  return absl::OkStatus();
}

absl::Status OtlpReader::Convert(const PointList& list, absl::string_view bytes,
                                 CellPortion* portion) {
  absl::Status status = resource_.status;
  status.Update(scope_status_);
  if (status.ok()) status = point_.Read(list.kind, bytes);
  if (!status.ok()) return status;
  if (point_.time_ns < kPointNanosecondsPerMs) {
    // Without a time, a new export could not be told from a repeated one.
    return point_.has_no_value ? status
                               : absl::InvalidArgumentError("give each point its time_unix_nano");
  }
  status = point_.has_no_value ? AddEnd(list, portion) : AddValue(list, portion);
  if (!status.ok()) return status;
  NoteReport(list);
  if (IsOfSdk()) NoteExport(list, portion);
  return status;
}

absl::Status OtlpReader::AddEnd(const PointList& list, CellPortion* portion) {
  absl::StatusOr<std::string> series = SeriesOfPoint(list.name, "");
  if (!series.ok()) return series.status();
  storage::v1::RecordedCell& cell = portion->cells.emplace_back();
  cell.set_series(*std::move(series));
  cell.set_time_ms(point_.time_ns / kPointNanosecondsPerMs);
  const api::MetricKind kind = list.is_gauge ? api::MetricKind::kGauge : kv::KindOf(point_.total);
  if (!MakeShare(list, &cell)) cell.set_histogram(EncodeEnd(kind, list.unit));
  return point_.quantiles.empty() ? absl::OkStatus() : AddQuantiles(list, portion);
}

absl::Status OtlpReader::AddValue(const PointList& list, CellPortion* portion) {
  const uint64_t time_ms = point_.time_ns / kPointNanosecondsPerMs;
  const api::MetricKind kind = kv::KindOf(point_.total);
  if (!list.is_cumulative && kind == api::MetricKind::kHistogram && point_.total.count() == 0)
    return absl::OkStatus();
  if (!kv::IsPossible(point_.total)) return ImpossiblePoint();
  absl::StatusOr<std::string> series = SeriesOfPoint(list.name, "");
  if (!series.ok()) return series.status();
  storage::v1::RecordedCell& cell = portion->cells.emplace_back();
  cell.set_series(*std::move(series));
  cell.set_time_ms(time_ms);
  absl::Status status;
  if (list.is_gauge) {
    if (!MakeShare(list, &cell)) cell.set_histogram(EncodeGauge(point_.total.sum(), list.unit));
  } else if (!list.is_cumulative) {
    histogram_.Clear();
    histogram_.Describe(kind, list.unit);
    kv::AddGrowth(point_.total, nullptr, time_ms, &histogram_);
    cell.set_histogram(histogram_.Encode());
    if (cell.histogram().empty()) return ImpossiblePoint();
  } else {
    status = MakeCumulative(list, &cell);
    if (point_.start_ns == point_.time_ns) {
      portion->startless.push_back({MixIntoHash(list_hash_ + point_.attributes.hash(), list.name),
                                    time_ms, resource_.sender, std::string(list.name)});
    }
    const size_t place = portion->cells.size() - 1;
    if (status.ok() && !point_.quantiles.empty()) status = AddQuantiles(list, portion);
    if (status.ok()) NoteStart(list, place, portion);
  }
  return status;
}

void OtlpReader::NoteReport(const PointList& list) {
  const uint64_t resource = resource_.attributes.hash();
  const uint64_t time_ms = point_.time_ns / kPointNanosecondsPerMs;
  if (resource_.labels.empty()) return;
  const std::pair key(resource, time_ms / kTargetInfoEveryMs);
  Report& report = reports_.try_emplace(key, Report{list.resource, time_ms}).first->second;
  report.time_ms = std::min(report.time_ms, time_ms);
  // A request may hold several exports, and `target_info` must last as long as their series.
  Report& last = reports_[{resource, ~uint64_t{0}}];
  if (time_ms > last.time_ms) last = {list.resource, time_ms};
}

// As the only share of its gauge, the value counts once also in an export without a fingerprint.
void OtlpReader::AddTargetInfo(size_t bytes, CellPortion* portion) {
  storage::v1::RunningTotal one;
  one.set_sum(1);
  while (!reports_.empty() && bytes < CellPortion::kBytes &&
         portion->cells.size() < api::kRecordCellsMax) {
    const Report report = reports_.extract(reports_.begin()).mapped();
    if (std::exchange(described_, report.resource.data()) != report.resource.data()) {
      target_info_ = TargetInfoSeries(report.resource, *choice_);
      bytes += report.resource.size();
    }
    if (target_info_.empty()) continue;
    if (portion->implied > 0 && portion->cells.back().series() == target_info_ &&
        report.time_ms - portion->cells.back().time_ms() < kOneExportMs) {
      continue;
    }
    bytes += target_info_.size();
    storage::v1::RecordedCell& cell = portion->cells.emplace_back();
    cell.set_series(target_info_);
    cell.set_time_ms(report.time_ms);
    cell.set_stream(1);
    cell.set_share_start_ms(0);
    cell.set_total(one.SerializeAsString());
    ++portion->implied;
  }
}

CellPortion OtlpReader::Next() {
  CellPortion portion;
  portion.cells.reserve(std::min(api::kRecordCellsMax, points_.size() - next_));
  if (!idle_resource_.empty()) {
    EnterResource(std::exchange(idle_resource_, {}));
    if (resource_.is_sdk) portion.exports.push_back({resource_.attributes.hash()});
  }
  size_t bytes = 0;
  for (size_t taken = 0; next_ < points_.size() && bytes < CellPortion::kBytes; ++next_) {
    const FoundPoint& point = points_[next_];
    taken += point.cells_max;
    if (taken > api::kRecordCellsMax) break;
    const size_t resource_bytes = EnterList(point.list);
    bytes += point.bytes.size() + resource_bytes;
    const size_t first_cell = portion.cells.size();
    if (portion.senders.empty() || portion.senders.back().name != resource_.sender)
      portion.senders.push_back({first_cell, resource_.sender});
    const PointList& list = lists_[point.list];
    const absl::Status status = Convert(list, point.bytes, &portion);
    if (status.ok() && portion.cells.size() > first_cell + 1) {
      portion.points.resize(first_cell + 1);
      portion.points.resize(portion.cells.size(), {.continues = true});
    }
    if (status.ok()) continue;
    portion.cells.resize(first_cell);
    portion.refused.push_back({resource_.sender,
                               std::string(list.name.substr(0, api::kMetricBytesMax)),
                               std::string(status.message())});
  }
  if (next_ == points_.size()) AddTargetInfo(bytes, &portion);
  return portion;
}

// Some exporters ignore a partial success, so an export of which nothing counts is an error.
CallResult OtlpReader::Answer(const IngestResult& result) const {
  if (result.refused >= points_.size() && result.refused > 0 && result.recorded == 0)
    return RefuseInvalid(absl::InvalidArgumentError(result.reasons));
  otlp::ExportMetricsServiceResponse response;
  if (result.refused > 0) {
    response.mutable_partial_success()->set_rejected_data_points(
        static_cast<int64_t>(result.refused));
    response.mutable_partial_success()->set_error_message(result.reasons);
  }
  return {absl::StatusCode::kOk, {}, absl::Cord(response.SerializeAsString()), {}};
}

}  // namespace rasputin::server
