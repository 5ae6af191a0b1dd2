// See histogram.h. This part adds; histogram_messages.cc reads and writes the public messages.

#include "api/timeseries/histogram.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "api/timeseries/bucket_counts.h"
#include "api/timeseries/bucket_scales.h"
#include "api/timeseries/cell_contents.h"
#include "api/timeseries/cell_intervals.h"
#include "api/timeseries/cell_parts.h"
#include "api/timeseries/cell_reader.h"
#include "api/timeseries/cell_writer.h"
#include "api/timeseries/packed_samples.h"
#include "api/timeseries/sample_thinning.h"
#include "api/timeseries/sender_buckets.h"

namespace rasputin::api {
namespace {

void AddSummary(const CellSummary& other, CellSummary* sum) {
  if (other.count == 0) return;
  const bool first = sum->count == 0;
  if (first || other.min < sum->min) {
    sum->min = other.min;
    sum->min_is_bound = other.min_is_bound;
  } else if (other.min == sum->min && !other.min_is_bound) {
    sum->min_is_bound = false;
  }
  if (first || other.max > sum->max) {
    sum->max = other.max;
    sum->max_is_bound = other.max_is_bound;
  } else if (other.max == sum->max && !other.max_is_bound) {
    sum->max_is_bound = false;
  }
  // The inner clamp keeps a compiler from fusing this addition with a caller's multiplication.
  sum->sum = std::clamp(sum->sum + std::clamp(other.sum, -kSumMax, kSumMax), -kSumMax, kSumMax);
  if (first || other.last_time_ms >= sum->last_time_ms) {
    sum->last = other.last;
    sum->last_time_ms = other.last_time_ms;
  }
  AddSaturating(other.count, &sum->count);
}

void AddToSummary(Sample sample, CellSummary* sum) {
  const double value = DoubleOfBits(sample.bits);
  if (IsRecordable(value)) AddSummary({1, value, value, value, value, sample.time_ms}, sum);
}

Histogram::Outline OutlineWithoutSamples(const EncodedCell& cell) {
  return {cell.counted, cell.format, cell.kind, cell.unit, !cell.samples.empty()};
}

bool AddBuckets(const EncodedBuckets& other, uint32_t divisor, BucketCounts* sum) {
  if (other.pairs.empty()) return true;
  const int32_t first = DivideDown(other.low, divisor);
  uint64_t* const counts = sum->Cover(first, DivideDown(other.high, divisor));
  if (divisor == 1) {
    return ForEachBucket(other, [counts](uint64_t distance, uint64_t count) {
      AddSaturating(count, counts + distance);
    });
  }
  return ForEachBucket(other, [&](uint64_t distance, uint64_t count) {
    const int32_t bucket = DivideDown(other.low + static_cast<int32_t>(distance), divisor);
    AddSaturating(count, &counts[bucket - first]);
  });
}

bool AddSenderBuckets(const EncodedCell& other, CellContents* sum) {
  if (other.spans.empty() && other.exponential.empty()) return true;
  SpanAdder spans(&sum->spans);
  ExponentialBuckets exponential;
  const auto add_bucket = [&exponential](bool negative, ExponentialBuckets::Bucket bucket) {
    (negative ? exponential.negative : exponential.positive).push_back(bucket);
  };
  if (!ForEachSpan(other.spans, [&spans](const Span& span) { spans.Add(span); }) ||
      !ForEachExponential(other.exponential, &exponential, add_bucket)) {
    return false;
  }
  spans.Finish();
  AddExponential(std::move(exponential), &sum->exponential);
  LimitExponential(sum->counted.buckets_joined, &sum->exponential);
  return true;
}

void KeepNewer(LastPoint last_point, std::vector<LastPoint>* last_points) {
  const auto place =
      std::lower_bound(last_points->begin(), last_points->end(), last_point.stream,
                       [](const LastPoint& kept, uint64_t stream) { return kept.stream < stream; });
  if (place == last_points->end() || place->stream != last_point.stream) {
    last_points->insert(place, std::move(last_point));
  } else if (last_point.time_ns > place->time_ns) {
    *place = std::move(last_point);
  }
}

void ForgetOldest(std::vector<LastPoint>* last_points) {
  size_t bytes = 0;
  for (const LastPoint& last_point : *last_points)
    bytes += kLastPointBytes + last_point.state.size();
  if (bytes <= kLastPointsBytesMax) return;
  std::sort(last_points->begin(), last_points->end(), [](const LastPoint& a, const LastPoint& b) {
    return std::tie(a.time_ns, a.stream) > std::tie(b.time_ns, b.stream);
  });
  for (; bytes > kLastPointsBytesMax; last_points->pop_back())
    bytes -= kLastPointBytes + last_points->back().state.size();
  std::sort(last_points->begin(), last_points->end(),
            [](const LastPoint& a, const LastPoint& b) { return a.stream < b.stream; });
}

}  // namespace

std::optional<Histogram::Outline> Histogram::Inspect(absl::string_view encoded) {
  EncodedCell cell;
  if (!SplitCell(encoded, &cell)) return std::nullopt;
  Outline outline = OutlineWithoutSamples(cell);
  const auto ignore = [](auto...) {};
  ExponentialBuckets front;
  if (ForEachBucket(cell.positive, ignore) && ForEachBucket(cell.negative, ignore) &&
      ForEachBucket(cell.shifted, ignore) && ForEachSpan(cell.spans, ignore) &&
      ForEachExponential(cell.exponential, &front, ignore) &&
      ForEachLastPoint(cell.last_points, ignore) &&
      ForEachSample(cell, [&outline](Sample sample) { AddToSummary(sample, &outline); })) {
    return outline;
  }
  return std::nullopt;
}

Histogram::Summary Histogram::summary() const {
  Summary summary = cell_.counted;
  for (const Sample sample : cell_.samples) AddToSummary(sample, &summary);
  return summary;
}

size_t Histogram::MemoryBytes() const {
  const ExponentialBuckets& exponential = cell_.exponential;
  size_t bytes = sizeof(*this) + cell_.positive.MemoryBytes() + cell_.negative.MemoryBytes() +
                 cell_.shifted.MemoryBytes() + cell_.spans.capacity() * sizeof(Span) +
                 (exponential.positive.capacity() + exponential.negative.capacity()) *
                     sizeof(ExponentialBuckets::Bucket) +
                 cell_.samples.capacity() * sizeof(Sample) +
                 cell_.last_points.capacity() * sizeof(LastPoint);
  for (const LastPoint& last_point : cell_.last_points) bytes += last_point.state.size();
  return bytes + cell_.points.size();
}

void Histogram::Clear() {
  cell_.counted = {};
  cell_.kind = MetricKind::kUnknown;
  cell_.zeros = 0;
  for (BucketCounts* buckets : {&cell_.positive, &cell_.negative, &cell_.shifted}) buckets->Clear();
  cell_.spans.clear();
  cell_.exponential = {};
  cell_.last_points.clear();
  cell_.samples.clear();
  cell_.packs = format_ == CellFormat::kPacked;
  cell_.unit.clear();
  cell_.points.clear();
}

void Histogram::Describe(MetricKind kind, absl::string_view unit) {
  if (format_ == CellFormat::kShifted) return;
  if (kind != MetricKind::kUnknown) cell_.kind = kind;
  if (!unit.empty() && unit.size() <= kUnitBytesMax) cell_.unit.assign(unit.data(), unit.size());
}

void Histogram::AddToBucket(double value, uint64_t count) {
  const uint32_t joined = cell_.counted.buckets_joined;
  if (format_ == CellFormat::kShifted) {
    cell_.shifted.Add(DivideDown(ShiftedNumberOf(value), joined), count);
  } else if (value > 0) {
    cell_.positive.Add(DivideDown(RelativeNumberOf(value), joined), count);
  } else if (value < 0) {
    cell_.negative.Add(DivideDown(RelativeNumberOf(-value), joined), count);
  } else {
    AddSaturating(count, &cell_.zeros);
  }
}

void Histogram::Add(double value, uint64_t time_ms, uint64_t times) {
  if (times == 0) return;
  AddToBucket(value, times);
  AddSummary({times, value * static_cast<double>(times), value, value, value, time_ms},
             &cell_.counted);
}

bool Histogram::Add(const Distribution& distribution, uint64_t time_ms) {
  CellContents sent;
  SpanAdder sent_spans(&sent.spans);
  for (const Span& span : distribution.spans) {
    if (!IsPossible(span)) return false;
    sent_spans.Add(span);
  }
  sent_spans.Finish();
  std::optional<ExponentialBuckets> exponential = CheckedExponential(distribution.exponential);
  if (!exponential.has_value()) return false;
  sent.exponential = *std::move(exponential);
  if (!Summarize(distribution, format_ != CellFormat::kShifted, &sent)) return false;
  sent.counted.last_time_ms = time_ms;
  AddSummary(sent.counted, &cell_.counted);
  if (format_ == CellFormat::kShifted) {
    ShiftedCountsOf(sent).ForEach([this](int32_t number, uint64_t count) {
      cell_.shifted.Add(DivideDown(number, cell_.counted.buckets_joined), count);
    });
    return true;
  }
  SpanAdder spans(&cell_.spans);
  for (const Span& span : sent.spans) spans.Add(span);
  spans.Finish();
  AddExponential(std::move(sent.exponential), &cell_.exponential);
  LimitExponential(cell_.counted.buckets_joined, &cell_.exponential);
  return true;
}

bool Histogram::AddLastPoint(LastPoint last_point) {
  if (last_point.state.size() > kLastPointStateBytesMax) return false;
  if (format_ == CellFormat::kShifted) return true;
  KeepNewer(std::move(last_point), &cell_.last_points);
  ForgetOldest(&cell_.last_points);
  return true;
}

void Histogram::CountSample(Sample sample) {
  const double value = DoubleOfBits(sample.bits);
  if (IsRecordable(value)) Add(value, sample.time_ms);
}

bool Histogram::AddSample(Sample sample) {
  if (format_ == CellFormat::kShifted) {
    CountSample(sample);
    return true;
  }
  std::vector<Sample>& samples = cell_.samples;
  const auto place =
      std::lower_bound(samples.begin(), samples.end(), sample.time_ms,
                       [](const Sample& kept, uint64_t time_ms) { return kept.time_ms < time_ms; });
  if (place != samples.end() && place->time_ms == sample.time_ms) return false;
  samples.insert(place, sample);
  if (samples.size() > kSamplesMax) Thin(kSamplesMax / 4);
  return true;
}

void Histogram::AddPacked(absl::Span<const Sample> samples) {
  cell_.packs = true;
  cell_.kind = MetricKind::kSample;
  MergeSamples(samples, &cell_.samples);
}

std::vector<Sample> Histogram::TakeSamples() { return std::exchange(cell_.samples, {}); }

bool Histogram::AddCounted(const EncodedCell& other) {
  if (format_ == CellFormat::kShifted && other.format != format_) return false;
  const uint32_t joined = other.counted.buckets_joined;
  if (cell_.counted.buckets_joined % joined != 0 && !Join(joined)) return false;
  Describe(other.kind, other.unit);
  AddSummary(other.counted, &cell_.counted);
  if (other.is_one_value) {
    AddToBucket(other.counted.last, 1);
    return true;
  }
  const uint32_t divisor = cell_.counted.buckets_joined / joined;
  AddSaturating(other.zeros, &cell_.zeros);
  return AddBuckets(other.positive, divisor, &cell_.positive) &&
         AddBuckets(other.negative, divisor, &cell_.negative) &&
         AddBuckets(other.shifted, divisor, &cell_.shifted) && AddSenderBuckets(other, &cell_);
}

bool Histogram::AddEncoded(absl::string_view encoded) {
  EncodedCell other;
  const auto add_last_point = [this](uint64_t stream, uint64_t time_ns, absl::string_view state) {
    KeepNewer({stream, time_ns, std::string(state)}, &cell_.last_points);
  };
  if (!SplitCell(encoded, &other) || !AddCounted(other) ||
      !ForEachLastPoint(other.last_points, add_last_point))
    return false;
  if (!other.last_points.empty()) ForgetOldest(&cell_.last_points);
  if (!other.points.empty()) {
    if (!cell_.points.empty()) return false;
    cell_.points = std::string(other.points);
  }
  if (other.format != CellFormat::kPacked)
    return ForEachSample(other, [this](Sample sample) { AddSample(sample); });
  std::vector<Sample> samples;
  if (!UnpackSamples(other.samples, &samples)) return false;
  AddPacked(samples);
  return true;
}

bool Histogram::AddValues(absl::string_view encoded, Outline* outline) {
  EncodedCell other;
  if (!SplitCell(encoded, &other) || !AddCounted(other)) return false;
  if (outline != nullptr) *outline = OutlineWithoutSamples(other);
  return ForEachSample(other, [this, outline](Sample sample) {
    CountSample(sample);
    if (outline != nullptr) AddToSummary(sample, outline);
  });
}

void Histogram::KeepOnlyValues() {
  cell_.last_points.clear();
  for (const Sample sample : cell_.samples) CountSample(sample);
  cell_.samples.clear();
}

void Histogram::Thin(size_t even) {
  std::vector<Sample>& samples = cell_.samples;
  if (cell_.packs || samples.size() <= even) return;
  const std::vector<bool> stays = ChooseSamples(samples, even);
  size_t kept = 0;
  for (size_t i = 0; i < stays.size(); ++i) {
    if (stays[i]) {
      samples[kept++] = samples[i];
    } else {
      CountSample(samples[i]);
    }
  }
  samples.resize(kept);
}

bool Histogram::Join(uint32_t buckets_joined) {
  uint32_t& present = cell_.counted.buckets_joined;
  if (buckets_joined == 0 || buckets_joined % present != 0) return false;
  const uint32_t divisor = buckets_joined / std::exchange(present, buckets_joined);
  if (divisor == 1) return true;
  for (BucketCounts* buckets : {&cell_.positive, &cell_.negative, &cell_.shifted})
    buckets->Divide(divisor);
  LimitExponential(buckets_joined, &cell_.exponential);
  return true;
}

std::string Histogram::Encode() const { return empty() ? "" : EncodeCell(cell_); }

}  // namespace rasputin::api
