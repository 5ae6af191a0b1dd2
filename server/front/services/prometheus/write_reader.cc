// See write_reader.h.

#include "server/front/services/prometheus/write_reader.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "prometheus/remote.pb.h"
#include "server/front/calls/call_status.h"
#include "server/front/services/prometheus/metric_names.h"
#include "server/front/services/prometheus/write_v2.h"
#include "server/front/services/timeseries/refusal_tally.h"

namespace rasputin::server {
namespace {

using api::BytesTag;

constexpr uint64_t kSeriesTag = BytesTag(prometheus::WriteRequest::kTimeseriesFieldNumber);
constexpr uint64_t kLabelTag = BytesTag(prometheus::TimeSeries::kLabelsFieldNumber);
constexpr uint64_t kSampleTag = BytesTag(prometheus::TimeSeries::kSamplesFieldNumber);
constexpr uint64_t kExemplarTag = BytesTag(prometheus::TimeSeries::kExemplarsFieldNumber);
constexpr uint64_t kNativeTag = BytesTag(prometheus::TimeSeries::kHistogramsFieldNumber);
constexpr uint64_t kSampleValueTag = api::NumberTag(prometheus::Sample::kValueFieldNumber) |
                                     static_cast<uint64_t>(api::WireType::kFixed64);
constexpr uint64_t kSampleTimeTag = api::NumberTag(prometheus::Sample::kTimestampFieldNumber);

// A longer run of samples goes into several cells, which the range adds up.
constexpr size_t kWrittenSamplesMax = 128;
// A portion has about this many samples of known series. A larger series needs no journal.
constexpr size_t kKnownSamplesMax = 10'000;
constexpr size_t kKnownSeriesBytesMax = 64 << 10;
// This many labels are enough for an error that gives their number.
constexpr size_t kWrittenLabelsMax = 16 * api::kLabelsMax;
// A refusal quotes this many bytes of a name.
constexpr size_t kQuotedBytesMax = 256;

absl::Status MalformedWrite() {
  return absl::InvalidArgumentError(
      "the message is no prometheus.WriteRequest: send remote write 1.0 or 2.0");
}

bool ReadLabel(absl::string_view bytes, absl::string_view* name, absl::string_view* value) {
  api::FlatFields label(bytes);
  while (label.Next()) {
    if (label.tag() == BytesTag(prometheus::Label::kNameFieldNumber)) *name = label.bytes();
    if (label.tag() == BytesTag(prometheus::Label::kValueFieldNumber)) *value = label.bytes();
  }
  return label.ok();
}

bool ReadSample(absl::string_view bytes, api::Sample* sample) {
  api::FlatFields fields(bytes);
  while (fields.Next()) {
    if (fields.tag() == kSampleValueTag) sample->bits = fields.number();
    if (fields.tag() == kSampleTimeTag) sample->time_ms = fields.number();
  }
  return fields.ok();
}

}  // namespace

absl::Status WriteReader::Open(absl::Cord message, IngestTarget target) {
  message_ = std::move(message);
  if (absl::Status status = TranslateWriteV2(&message_); !status.ok()) return status;
  if (const auto& levels = target.options.levels(); !levels.empty()) {
    interval_ms_ = levels.begin()->interval_ms();
    block_ms_ = levels.rbegin()->interval_ms();
  }
  gate_ = target.gate;
  request_ = api::FlatFields(message_.Flatten());
  size_t series = 0;
  api::FlatFields fields = request_;
  while (fields.Next()) series += fields.tag() == kSeriesTag ? 1 : 0;
  if (!fields.ok()) return MalformedWrite();
  series_left_ = series;
  return absl::OkStatus();
}

CellPortion WriteReader::Next() {
  CellPortion portion;
  if (gate_.known != nullptr) portion.samples.reserve(std::min(series_left_, kKnownSamplesMax));
  size_t bytes = 0;
  // Each series counts as some work, also if it has no sample.
  for (size_t series = 0; !AtEnd() && portion.cells.size() < api::kRecordCellsMax &&
                          portion.samples.size() < kKnownSamplesMax &&
                          bytes < CellPortion::kBytes && series <= api::kRecordCellsMax;) {
    if (next_.has_value()) {
      AddCell(&portion);
      bytes += portion.cells.back().series().size() + portion.cells.back().histogram().size();
    } else if (!natives_.AtEnd()) {
      ++series;
      const absl::Status status = natives_.AddNext(&portion.cells, &bytes);
      taken_.histograms += status.ok() ? 1 : 0;
      portion.points.resize(portion.cells.size(), {.is_native = true});
      if (!status.ok()) Refuse(status.message(), 1, &portion);
    } else if (request_.Next() && request_.tag() == kSeriesTag) {
      --series_left_;
      if (TakeKnown(request_.bytes(), &portion, &bytes)) continue;
      ++series;
      BeginSeries(request_.bytes(), &portion);
    }
  }
  return portion;
}

bool WriteReader::TakeKnown(absl::string_view series, CellPortion* portion, size_t* bytes) {
  hash_.reset();
  if (gate_.known == nullptr) return false;
  api::FlatFields fields(series);
  bool has_more = fields.Next();
  while (has_more && fields.tag() == kLabelTag) has_more = fields.Next();
  if (!has_more) return false;
  const absl::string_view spelling = series.substr(0, fields.encoded().data() - series.data());
  const SeriesHash hash = SeriesHash::Of(gate_.seed, spelling);
  const KnownSeries::Entry* const entry = gate_.known->FindNext(hash, &last_known_);
  const size_t before = portion->samples.size();
  bool fits = entry != nullptr && series.size() <= kKnownSeriesBytesMax;
  for (; has_more && fields.tag() == kSampleTag; has_more = fields.Next()) {
    api::Sample sample;
    fits = fits && ReadSample(fields.bytes(), &sample) && gate_.Admits(sample.time_ms);
    if (fits) portion->samples.push_back({hash, *entry, spelling, sample});
  }
  // Further labels could follow the samples, so only a series that ends with them is remembered.
  const bool has_only_samples = !has_more && fields.ok();
  if (!fits || !has_only_samples) {
    portion->samples.resize(before);
    if (has_only_samples && entry == nullptr) hash_ = hash;
    return false;
  }
  taken_.samples += portion->samples.size() - before;
  *bytes += spelling.size();
  return true;
}

// The series that is being read keeps its state.
std::string WriteReader::KeyOf(absl::string_view spelling) {
  absl::string_view metric;
  spelled_labels_.clear();
  for (api::FlatFields fields(spelling); fields.Next();) {
    absl::string_view name;
    absl::string_view value;
    ReadLabel(fields.bytes(), &name, &value);
    if (name == kNameLabel) {
      metric = value;
    } else if (!value.empty()) {
      spelled_labels_.emplace_back(name, value);
    }
  }
  return api::SeriesKey(metric, &spelled_labels_).value_or("");
}

void WriteReader::BeginSeries(absl::string_view series, CellPortion* portion) {
  Counts counts;
  if (const absl::Status status = ReadSeries(series, &counts); !status.ok())
    return Refuse(status.message(), std::max<size_t>(counts.samples + counts.histograms, 1),
                  portion);
  taken_.samples += counts.samples;
  if (counts.histograms != 0) natives_.Begin(key_, series, counts.histograms);
  if (counts.exemplars != 0) {
    taken_.exemplars += counts.exemplars;
    Refuse("exemplars are not stored: turn off send_exemplars", counts.exemplars, portion);
  }
  TakeSample();
}

absl::Status WriteReader::ReadSeries(absl::string_view series, Counts* counts) {
  metric_ = {};
  labels_.clear();
  samples_ = api::FlatFields("");
  int names = 0;
  bool is_sound = true;
  bool has_times = true;
  api::FlatFields fields(series);
  while (fields.Next()) {
    if (fields.tag() == kLabelTag) {
      absl::string_view name;
      absl::string_view value;
      is_sound &= ReadLabel(fields.bytes(), &name, &value);
      if (name == kNameLabel) {
        metric_ = value;
        ++names;
      } else if (!value.empty() && labels_.size() < kWrittenLabelsMax) {
        labels_.emplace_back(name, value);
      }
    } else if (fields.tag() == kSampleTag) {
      api::Sample sample;
      is_sound &= ReadSample(fields.bytes(), &sample);
      has_times &= static_cast<int64_t>(sample.time_ms) > 0;
      if (counts->samples++ == 0)
        samples_ = api::FlatFields(series.substr(fields.encoded().data() - series.data()));
    } else {
      counts->exemplars += fields.tag() == kExemplarTag ? 1 : 0;
      counts->histograms += fields.tag() == kNativeTag ? 1 : 0;
    }
  }
  if (!is_sound || !fields.ok()) return MalformedWrite();
  if (!has_times) return absl::InvalidArgumentError("give each sample a time after 1970");
  if (names != 1) return absl::InvalidArgumentError("give each series one label __name__");
  absl::StatusOr<std::string> key = api::SeriesKey(metric_, &labels_);
  if (!key.ok()) {
    return absl::InvalidArgumentError(
        absl::StrCat(key.status().message(), ", such as by write_relabel_configs"));
  }
  key_ = *std::move(key);
  return absl::OkStatus();
}

void WriteReader::TakeSample() {
  next_.reset();
  while (!next_.has_value() && samples_.Next()) {
    if (samples_.tag() == kSampleTag) ReadSample(samples_.bytes(), &next_.emplace());
  }
}

// A range judges a cell by the time of its first sample.
bool WriteReader::SharesCell(uint64_t first_ms, uint64_t time_ms) const {
  return time_ms / interval_ms_ == first_ms / interval_ms_ ||
         (block_ms_ != 0 && gate_.Admits(first_ms) && gate_.Admits(time_ms) &&
          time_ms / block_ms_ == first_ms / block_ms_);
}

void WriteReader::AddCell(CellPortion* portion) {
  if (hash_.has_value()) portion->unknown.emplace_back(portion->cells.size(), *hash_);
  hash_.reset();
  storage::v1::RecordedCell& cell = portion->cells.emplace_back();
  cell.set_time_ms(next_->time_ms);
  cell_.Clear();
  cell_.Describe(api::MetricKind::kSample, "");
  uint32_t& taken = portion->points.emplace_back().count = 0;
  bool is_stale = false;  // Only a value in another cell can replace that marker.
  do {
    is_stale = next_->bits == api::kStaleSampleBits;
    cell_.AddSample(*next_);
    TakeSample();
  } while (++taken < kWrittenSamplesMax && next_.has_value() && !is_stale &&
           SharesCell(cell.time_ms(), next_->time_ms));
  cell.set_histogram(cell_.Encode());
  if (next_.has_value()) return cell.set_series(key_);
  cell.set_series(std::move(key_));
  key_.clear();
}

void WriteReader::Refuse(absl::string_view reason, size_t points, CellPortion* portion) {
  portion->refused.push_back({NameSender(labels_), std::string(metric_.substr(0, kQuotedBytesMax)),
                              std::string(reason), points});
}

// Prometheus itself takes a write whose exemplars it cannot store.
CallResult WriteReader::Answer(const IngestResult& result) const {
  prometheus::WriteResponse written;
  written.set_samples_written(taken_.samples - result.samples_left_out);
  written.set_histograms_written(taken_.histograms - result.natives_left_out);
  if (result.refused == taken_.exemplars)
    return {absl::StatusCode::kOk, {}, absl::Cord(written.SerializeAsString()), {}};
  // server/net/gateway/metrics_encoder.cc reads the numbers from this text.
  return RefuseInvalid(absl::InvalidArgumentError(absl::StrCat(
      "stored ", written.samples_written(), " samples and ", written.histograms_written(),
      " histograms, and left out the others (see `rasputin doctor`): ", result.reasons)));
}

}  // namespace rasputin::server
