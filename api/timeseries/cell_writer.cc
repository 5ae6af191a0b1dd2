// See cell_writer.h.

#include "api/timeseries/cell_writer.h"

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "api/timeseries/bucket_counts.h"
#include "api/timeseries/bucket_scales.h"
#include "api/timeseries/cell_contents.h"
#include "api/timeseries/cell_parts.h"
#include "api/timeseries/cell_reader.h"
#include "api/timeseries/number_code.h"
#include "api/timeseries/packed_samples.h"

namespace rasputin::api {
namespace {

// Gathers small fields on the stack, so that most cells are allocated once or not at all.
class CellWriter {
 public:
  void Byte(uint64_t byte) { *Room(1) = static_cast<char>(byte); }

  void Varint(uint64_t value) { Code(PutVarint, value); }
  void Signed(int64_t value) { Varint(Fold(value)); }
  void Fixed64(uint64_t bits) { Code(PutFixed64, bits); }
  void Number(double value) { NumberBits(BitsOfDouble(value)); }
  void NumberBits(uint64_t bits) { Code(PutNumberBits, bits); }

  void SizedBytes(absl::string_view bytes) {
    Varint(bytes.size());
    Flush();
    bytes_.append(bytes.data(), bytes.size());
  }

  // Puts the size of what `write` writes before it.
  template <typename Write>
  void Sized(Write write) {
    const size_t begin = bytes_.size() + used_;
    Byte(0);
    write();
    const size_t size = bytes_.size() + used_ - begin - 1;
    if (size < 0x80 && begin >= bytes_.size()) {
      buffer_[begin - bytes_.size()] = static_cast<char>(size);
      return;
    }
    Flush();
    std::array<char, kCodeBytesMax> varint;
    bytes_.replace(begin, 1, varint.data(), PutVarint(size, varint.data()) - varint.data());
  }

  std::string Finish() {
    Flush();
    return std::move(bytes_);
  }

 private:
  void Code(char* (*put)(uint64_t, char*), uint64_t value) {
    char* const begin = Room(kCodeBytesMax);
    used_ -= kCodeBytesMax - static_cast<size_t>(put(value, begin) - begin);
  }

  char* Room(size_t size) {
    if (used_ + size > buffer_.size()) Flush();
    return &buffer_[std::exchange(used_, used_ + size)];
  }

  void Flush() { bytes_.append(buffer_.data(), std::exchange(used_, 0)); }

  std::string bytes_;
  size_t used_ = 0;
  std::array<char, 2048> buffer_;
};

void WriteBuckets(const BucketCounts& buckets, int32_t offset, CellWriter* out) {
  if (buckets.empty()) return;
  const auto [low, high] = buckets.Ends();
  out->Varint(low + offset);
  out->Varint(high - low);
  buckets.ForEach([out, before = low](int32_t bucket, uint64_t count) mutable {
    out->Varint(bucket - std::exchange(before, bucket));
    out->Varint(count);
  });
}

// The spans of a run share their ends.
void WriteSpans(const std::vector<Span>& spans, CellWriter* out) {
  for (size_t i = 0; i < spans.size();) {
    size_t end = i + 1;
    while (end < spans.size() && spans[end].low == spans[end - 1].high) ++end;
    out->Varint(end - i);
    out->Number(spans[i].low);
    for (; i < end; ++i) {
      out->Number(spans[i].high);
      out->Varint(spans[i].count);
    }
  }
}

void WriteExponential(const ExponentialBuckets& buckets, CellWriter* out) {
  out->Byte(buckets.scale - kExponentialScaleMin);
  out->Number(buckets.zero_threshold);
  out->Varint(buckets.zero_count);
  for (const auto* side : {&buckets.positive, &buckets.negative}) {
    out->Varint(side->size());
    int32_t before = 0;
    for (const ExponentialBuckets::Bucket& bucket : *side) {
      out->Signed(bucket.index - std::exchange(before, bucket.index));
      out->Varint(bucket.count);
    }
  }
}

void WriteLastPoints(const std::vector<LastPoint>& last_points, CellWriter* out) {
  for (const LastPoint& last_point : last_points) {
    out->Fixed64(last_point.stream);
    out->Fixed64(last_point.time_ns);
    out->SizedBytes(last_point.state);
  }
}

void WriteSamples(const std::vector<Sample>& samples, CellWriter* out) {
  uint64_t before_ms = 0;
  for (const Sample& sample : samples) {
    out->Varint(sample.time_ms - std::exchange(before_ms, sample.time_ms));
    out->NumberBits(sample.bits);
  }
}

uint8_t PartsOf(const CellContents& cell) {
  const auto part = [](bool present, CellPart bit) { return present ? bit : 0; };
  const int counts =
      part(cell.has_relative(), kRelativePart) | part(!cell.shifted.empty(), kShiftedPart) |
      part(!cell.spans.empty(), kSpansPart) | part(!cell.exponential.empty(), kExponentialPart);
  const CellSummary& summary = cell.counted;
  const bool is_one_value = counts == kRelativePart && summary.count == 1 &&
                            summary.sum == summary.last && summary.min == summary.last &&
                            summary.max == summary.last;
  return (is_one_value ? kOneValuePart : counts | part(summary.count != 0, kSummaryPart)) |
         part(!cell.last_points.empty(), kLastPointsPart) |
         part(!cell.samples.empty(), kSamplesPart);
}

void WriteShiftedCell(const CellContents& cell, CellWriter* out) {
  const CellSummary& summary = cell.counted;
  for (const double field : {summary.sum, summary.min, summary.max, summary.last})
    out->Fixed64(BitsOfDouble(field));
  out->Byte(summary.buckets_joined);
  out->Varint(summary.count);
  out->Varint(summary.last_time_ms);
  WriteBuckets(cell.shifted, kShiftedNumberMax, out);
}

void WriteRelativeCell(const CellContents& cell, uint8_t parts, CellWriter* out) {
  const CellSummary& summary = cell.counted;
  const bool is_packed = cell.packs && !cell.samples.empty();
  out->Byte(kCellTag | (summary.buckets_joined == 1 ? 0 : kCellHasWidth) |
            (cell.unit.empty() ? 0 : kCellHasUnit) | (cell.points.empty() ? 0 : kCellHasPoints) |
            (is_packed ? kCellIsPacked : static_cast<uint8_t>(cell.kind)));
  out->Byte(parts);
  if (summary.buckets_joined != 1) out->Byte(summary.buckets_joined);
  if (!cell.unit.empty()) out->SizedBytes(cell.unit);
  if ((parts & kSummaryPart) != 0) {
    out->Varint(summary.count);
    out->Byte((summary.min_is_bound ? 1 : 0) | (summary.max_is_bound ? 2 : 0));
    for (const double field : {summary.sum, summary.min, summary.max}) out->Number(field);
  }
  if (summary.count != 0) {
    out->Number(summary.last);
    out->Varint(summary.last_time_ms);
  }
  if ((parts & kRelativePart) != 0) {
    out->Varint(cell.zeros);
    out->Sized([&] { WriteBuckets(cell.positive, 0, out); });
    out->Sized([&] { WriteBuckets(cell.negative, 0, out); });
  }
  if ((parts & kShiftedPart) != 0)
    out->Sized([&] { WriteBuckets(cell.shifted, kShiftedNumberMax, out); });
  if ((parts & kSpansPart) != 0) out->Sized([&] { WriteSpans(cell.spans, out); });
  if ((parts & kExponentialPart) != 0) out->Sized([&] { WriteExponential(cell.exponential, out); });
  if ((parts & kLastPointsPart) != 0) out->Sized([&] { WriteLastPoints(cell.last_points, out); });
  if (is_packed) {
    out->SizedBytes(PackSamples(cell.samples));
  } else if ((parts & kSamplesPart) != 0) {
    out->Sized([&] { WriteSamples(cell.samples, out); });
  }
}

}  // namespace

std::string EncodeCell(const CellContents& cell) {
  CellWriter out;
  const uint8_t parts = PartsOf(cell);
  if (parts == (kSummaryPart | kShiftedPart) && cell.kind == MetricKind::kUnknown &&
      cell.unit.empty() && cell.points.empty()) {
    WriteShiftedCell(cell, &out);
  } else {
    WriteRelativeCell(cell, parts, &out);
  }
  std::string bytes = out.Finish();
  if (!cell.points.empty()) bytes += cell.points;
  return bytes;
}

std::string JoinExact(ExactCell cell) {
  CellWriter out;
  out.Byte(kExactIsPair);
  out.SizedBytes(cell.values);
  return out.Finish().append(cell.stored.data(), cell.stored.size());
}

std::string CellOfPacked(absl::string_view packed) {
  CellWriter out;
  out.Byte(kCellTag | kCellIsPacked);
  out.Byte(kSamplesPart);
  out.SizedBytes(packed);
  return out.Finish();
}

}  // namespace rasputin::api
