// Takes an encoded cell apart, in any format. Only packed samples need memory.
//
// SplitCell checks the front, and each ForEach function checks its part: it returns false if that
// is malformed, perhaps after some visits. kv/timeseries/README.md gives the bytes. All is pure.

#ifndef RASPUTIN_API_TIMESERIES_CELL_READER_H_
#define RASPUTIN_API_TIMESERIES_CELL_READER_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "absl/strings/string_view.h"
#include "api/timeseries/bucket_scales.h"
#include "api/timeseries/cell_parts.h"
#include "api/timeseries/packed_samples.h"

namespace rasputin::api {

// The first byte of the format kRelative. In kShifted it would begin a sum beyond 2^512.
inline constexpr uint8_t kCellTag = 0x60;
inline constexpr uint8_t kCellTagMask = 0x60;
inline constexpr uint8_t kCellHasPoints = 0x80;  // They follow the parts.
inline constexpr uint8_t kCellHasWidth = 0x10;
inline constexpr uint8_t kCellHasUnit = 0x08;
inline constexpr uint8_t kCellKindMask = 0x07;
// This stands in the place of the kind in the format kPacked, whose kind is always kSample.
inline constexpr uint8_t kCellIsPacked = 0x05;
// The `exact` of a cell with points begins so, and no cell does. A cell with its values follows
// behind its size, and then the stored one.
inline constexpr uint8_t kExactIsPair = 0xff;

// The second byte names the parts, which follow in this order.
enum CellPart : uint8_t {
  kOneValuePart = 0x01,  // It stands for a summary and a relative bucket.
  kSummaryPart = 0x02,
  kRelativePart = 0x04,
  kShiftedPart = 0x08,
  kSpansPart = 0x10,
  kExponentialPart = 0x20,
  kLastPointsPart = 0x40,
  kSamplesPart = 0x80,
};

// A number is a varint whose lowest two bits choose one of these divisors, or else it is one of the
// three codes.
inline constexpr double kNumberDivisors[] = {1, 1e3, 1e6};
inline constexpr uint64_t kNumberBitsFollow = 3;
inline constexpr uint64_t kNumberInfinity = 7;
inline constexpr uint64_t kNumberMinusInfinity = 11;

// After the first error, it is at its end and gives zeros.
class CellCursor {
 public:
  explicit CellCursor(absl::string_view bytes) : at_(bytes.data()), end_(at_ + bytes.size()) {}

  bool ok() const { return ok_; }
  bool AtEnd() const { return at_ == end_; }
  size_t left() const { return static_cast<size_t>(end_ - at_); }

  uint8_t Byte() { return AtEnd() ? Fail() : static_cast<uint8_t>(*at_++); }
  uint64_t Varint() {
    uint64_t value = 0;
    for (int shift = 0; shift < 64 && !AtEnd(); shift += 7) {
      const auto byte = static_cast<uint8_t>(*at_++);
      value |= static_cast<uint64_t>(byte & 0x7f) << shift;
      if (byte < 0x80) return value;
    }
    return Fail();
  }
  static int64_t Unfold(uint64_t zigzag) {
    return static_cast<int64_t>(zigzag >> 1) ^ -static_cast<int64_t>(zigzag & 1);
  }
  uint64_t Fixed64();
  uint64_t NumberBits();
  // Returns the code of the next number.
  absl::string_view NumberBytes() {
    const char* const begin = at_;
    const uint64_t code = Varint();
    if (code == kNumberBitsFollow) Bytes(sizeof(uint64_t));
    if ((code & 3) == 3 && code > kNumberMinusInfinity) Fail();
    return {begin, static_cast<size_t>(at_ - begin)};
  }
  double Number() { return DoubleOfBits(NumberBits()); }
  absl::string_view Bytes(uint64_t size) {
    if (size > left()) size = Fail();
    at_ += size;
    return {at_ - size, size};
  }
  absl::string_view SizedBytes() { return Bytes(Varint()); }

 private:
  uint8_t Fail() {
    ok_ = false;
    at_ = end_;
    return 0;
  }

  const char* at_;
  const char* end_;
  bool ok_ = true;
};

struct EncodedBuckets {
  int32_t low = 0;
  int32_t high = 0;
  absl::string_view pairs;  // Without them, there are no buckets.
};

// The views point into the cell. Those of missing parts are empty.
struct EncodedCell {
  CellFormat format = CellFormat::kShifted;
  MetricKind kind = MetricKind::kUnknown;
  bool is_one_value = false;
  absl::string_view unit;
  CellSummary counted;
  uint64_t zeros = 0;
  EncodedBuckets positive;
  EncodedBuckets negative;
  EncodedBuckets shifted;
  absl::string_view spans;
  absl::string_view exponential;
  absl::string_view last_points;
  absl::string_view samples;
  absl::string_view points;
};

bool SplitCell(absl::string_view bytes, EncodedCell* cell);
// Returns whether a cell has anything but last points, points and packed samples, which add up
// without counting twice.
inline bool HasPlainValues(const EncodedCell& cell) {
  return cell.counted.count != 0 || (cell.format != CellFormat::kPacked && !cell.samples.empty());
}
// Takes a cell that is not empty.
inline bool HasPoints(absl::string_view cell) {
  constexpr uint8_t kBoth = kCellTag | kCellHasPoints;
  return (cell[0] & kBoth) == kBoth;
}

// The two forms in the `exact` of a message. They are the same unless the cell has points.
struct ExactCell {
  absl::string_view values;
  absl::string_view stored;
};
ExactCell SplitExact(absl::string_view exact);
// Returns whether values can have this summary.
bool IsPossible(const CellSummary& summary);
bool AreShiftedBuckets(int32_t low, int32_t high, uint32_t joined);
bool IsPossible(const Span& span);

// Gives `visit` the distance of each bucket from the lowest one, and its count. Queries spend most
// of their time here, and most pairs have two bytes.
template <typename Visit>
bool ForEachBucket(const EncodedBuckets& buckets, Visit visit) {
  const auto span = static_cast<uint64_t>(buckets.high - buckets.low);
  const char* at = buckets.pairs.data();
  const char* const end = at + buckets.pairs.size();
  uint64_t distance = 0;
  while (end - at >= 2) {
    uint64_t gap = static_cast<uint8_t>(at[0]);
    uint64_t count = static_cast<uint8_t>(at[1]);
    if (__builtin_expect((gap | count) < 0x80, 1)) {
      at += 2;
    } else {
      CellCursor in({at, static_cast<size_t>(end - at)});
      gap = in.Varint();
      count = in.Varint();
      if (!in.ok() || gap > span) return false;
      at = end - in.left();
    }
    distance += gap;
    if (distance > span || count == 0) return false;
    visit(distance, count);
  }
  return at == end;
}

template <typename Visit>
bool ForEachSpan(absl::string_view part, Visit visit) {
  CellCursor in(part);
  for (size_t spans = 0; !in.AtEnd();) {
    const uint64_t run = in.Varint();
    if (run == 0 || run > kSpansMax - spans) return false;
    spans += run;
    Span span{0, in.Number(), 0};
    for (uint64_t i = 0; i < run; ++i) {
      span = {span.high, in.Number(), in.Varint()};
      if (!in.ok() || !IsPossible(span)) return false;
      visit(span);
    }
  }
  return in.ok();
}

// Sets all of `*front` but its buckets, and gives `visit` whether each is negative, and the bucket.
template <typename Visit>
bool ForEachExponential(absl::string_view part, ExponentialBuckets* front, Visit visit) {
  if (part.empty()) return true;
  CellCursor in(part);
  front->scale = in.Byte() + kExponentialScaleMin;
  front->zero_threshold = in.Number();
  front->zero_count = in.Varint();
  if (front->scale > kExponentialScaleMax || !IsRecordable(front->zero_threshold) ||
      front->zero_threshold < 0) {
    return false;
  }
  for (const bool negative : {false, true}) {
    const uint64_t size = in.Varint();
    int64_t index = 0;
    for (uint64_t i = 0; i < size; ++i) {
      const int64_t gap = CellCursor::Unfold(in.Varint());
      const uint64_t count = in.Varint();
      if (__builtin_add_overflow(index, gap, &index) || (i > 0 && gap <= 0) || count == 0 ||
          !IsExponentialIndex(index, front->scale)) {
        return false;
      }
      visit(negative, ExponentialBuckets::Bucket{static_cast<int32_t>(index), count});
    }
  }
  return in.ok() && in.AtEnd();
}

// Gives `visit` the stream, the time and the state of each last point.
template <typename Visit>
bool ForEachLastPoint(absl::string_view part, Visit visit) {
  for (CellCursor in(part); !in.AtEnd();) {
    const uint64_t stream = in.Fixed64();
    const uint64_t time_ns = in.Fixed64();
    const absl::string_view state = in.SizedBytes();
    if (!in.ok() || state.size() > kLastPointStateBytesMax) return false;
    visit(stream, time_ns, state);
  }
  return true;
}

template <typename Visit>
bool ForEachSample(const EncodedCell& cell, Visit visit) {
  if (cell.format == CellFormat::kPacked) {
    std::vector<Sample> samples;
    if (!UnpackSamples(cell.samples, &samples)) return false;
    for (const Sample sample : samples) visit(sample);
    return true;
  }
  CellCursor in(cell.samples);
  Sample sample;
  for (size_t i = 0; !in.AtEnd(); ++i) {
    const uint64_t gap = in.Varint();
    sample.bits = in.NumberBits();
    if (!in.ok() || (i > 0 && gap == 0) || i == kSamplesMax ||
        __builtin_add_overflow(sample.time_ms, gap, &sample.time_ms)) {
      return false;
    }
    visit(sample);
  }
  return true;
}

}  // namespace rasputin::api

#endif  // RASPUTIN_API_TIMESERIES_CELL_READER_H_
