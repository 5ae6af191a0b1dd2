// See cell_reader.h.

#include "api/timeseries/cell_reader.h"

#include <endian.h>

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <limits>

#include "absl/strings/string_view.h"
#include "api/timeseries/bucket_counts.h"
#include "api/timeseries/bucket_scales.h"
#include "api/timeseries/cell_parts.h"

namespace rasputin::api {
namespace {

// Reads the lowest bucket, from which it takes `offset`, and its distance to the highest.
bool ReadEnds(int32_t offset, CellCursor* in, EncodedBuckets* buckets) {
  const uint64_t low = in->Varint();
  const uint64_t span = in->Varint();
  if (!in->ok() || in->AtEnd() || std::max(low, span) > kRelativeNumberMax) return false;
  buckets->low = static_cast<int32_t>(low) - offset;
  buckets->high = buckets->low + static_cast<int32_t>(span);
  buckets->pairs = in->Bytes(in->left());
  return true;
}

bool ReadShifted(CellCursor in, EncodedCell* cell) {
  return ReadEnds(kShiftedNumberMax, &in, &cell->shifted) &&
         AreShiftedBuckets(cell->shifted.low, cell->shifted.high, cell->counted.buckets_joined);
}

bool ReadRelative(CellCursor in, uint32_t joined, EncodedBuckets* buckets) {
  return in.AtEnd() ||
         (ReadEnds(0, &in, buckets) && buckets->high <= DivideDown(kRelativeNumberMax, joined));
}

bool SplitShifted(CellCursor in, EncodedCell* cell) {
  CellSummary& summary = cell->counted;
  for (double* field : {&summary.sum, &summary.min, &summary.max, &summary.last})
    *field = DoubleOfBits(in.Fixed64());
  summary.buckets_joined = in.Byte();
  summary.count = in.Varint();
  summary.last_time_ms = in.Varint();
  return summary.count != 0 && IsPossible(summary) && ReadShifted(in, cell);
}

bool ReadSummary(uint8_t parts, bool has_points, CellCursor* in, CellSummary* summary) {
  constexpr uint8_t kCounts = kRelativePart | kShiftedPart | kExponentialPart;
  if ((parts & kOneValuePart) != 0) {
    summary->count = 1;
    summary->sum = summary->min = summary->max = summary->last = in->Number();
    summary->last_time_ms = in->Varint();
    return (parts & (kSummaryPart | kCounts | kSpansPart)) == 0;
  }
  if ((parts & kSummaryPart) == 0)
    return (parts & kCounts) == 0 &&
           (has_points || (parts & (kLastPointsPart | kSamplesPart)) != 0);
  summary->count = in->Varint();
  const uint8_t bounds = in->Byte();
  summary->min_is_bound = (bounds & 1) != 0;
  summary->max_is_bound = (bounds & 2) != 0;
  for (double* field : {&summary->sum, &summary->min, &summary->max, &summary->last})
    *field = in->Number();
  summary->last_time_ms = in->Varint();
  return summary->count != 0 && bounds < 4;
}

bool SplitRelative(CellCursor in, EncodedCell* cell) {
  const uint8_t tag = in.Byte();
  const uint8_t parts = in.Byte();
  const bool has_points = (tag & kCellHasPoints) != 0;
  const bool is_packed = (tag & kCellKindMask) == kCellIsPacked;
  cell->format = is_packed ? CellFormat::kPacked : CellFormat::kRelative;
  cell->kind = is_packed ? MetricKind::kSample : static_cast<MetricKind>(tag & kCellKindMask);
  cell->is_one_value = (parts & kOneValuePart) != 0;
  if ((tag & kCellHasWidth) != 0) cell->counted.buckets_joined = in.Byte();
  if ((tag & kCellHasUnit) != 0) cell->unit = in.SizedBytes();
  if (cell->kind > MetricKind::kSample || cell->unit.size() > kUnitBytesMax ||
      !ReadSummary(parts, has_points, &in, &cell->counted) || !IsPossible(cell->counted)) {
    return false;
  }
  if ((parts & kRelativePart) != 0) {
    cell->zeros = in.Varint();
    for (EncodedBuckets* side : {&cell->positive, &cell->negative}) {
      if (!ReadRelative(CellCursor(in.SizedBytes()), cell->counted.buckets_joined, side))
        return false;
    }
  }
  if ((parts & kShiftedPart) != 0 && !ReadShifted(CellCursor(in.SizedBytes()), cell)) return false;
  const auto take = [&](CellPart part, absl::string_view* bytes) {
    if ((parts & part) == 0) return true;
    *bytes = in.SizedBytes();
    return !bytes->empty();
  };
  if (!take(kSpansPart, &cell->spans) || !take(kExponentialPart, &cell->exponential) ||
      !take(kLastPointsPart, &cell->last_points) || !take(kSamplesPart, &cell->samples))
    return false;
  cell->points = in.Bytes(in.left());
  return in.ok() && has_points != cell->points.empty() && cell->points.size() <= kPointsBytesMax;
}

}  // namespace

uint64_t CellCursor::Fixed64() {
  uint64_t bits = 0;
  if (left() < sizeof(bits)) return Fail();
  std::memcpy(&bits, at_, sizeof(bits));
  at_ += sizeof(bits);
  return be64toh(bits);
}

uint64_t CellCursor::NumberBits() {
  constexpr double kInfinity = std::numeric_limits<double>::infinity();
  const uint64_t code = Varint();
  if ((code & 3) != 3)
    return BitsOfDouble(static_cast<double>(Unfold(code >> 2)) / kNumberDivisors[code & 3]);
  if (code == kNumberBitsFollow) return Fixed64();
  if (code == kNumberInfinity) return BitsOfDouble(kInfinity);
  return code == kNumberMinusInfinity ? BitsOfDouble(-kInfinity) : Fail();
}

bool SplitCell(absl::string_view bytes, EncodedCell* cell) {
  if (bytes.empty()) return false;
  const bool is_sound = (bytes[0] & kCellTagMask) == kCellTag
                            ? SplitRelative(CellCursor(bytes), cell)
                            : SplitShifted(CellCursor(bytes), cell);
  return is_sound && bytes.size() <= kCellBytesMax + cell->points.size();
}

ExactCell SplitExact(absl::string_view exact) {
  CellCursor in(exact);
  if (in.Byte() != kExactIsPair) return {exact, exact};
  const absl::string_view values = in.SizedBytes();
  return {values, in.Bytes(in.left())};
}

bool IsPossible(const CellSummary& summary) {
  return summary.sum >= -kSumMax && summary.sum <= kSumMax && IsRecordable(summary.min) &&
         IsRecordable(summary.max) && IsRecordable(summary.last) && summary.min <= summary.max &&
         summary.buckets_joined >= 1 && summary.buckets_joined <= kBucketsJoinedMax;
}

bool AreShiftedBuckets(int32_t low, int32_t high, uint32_t joined) {
  return DivideDown(-kShiftedNumberMax, joined) <= low && low <= high &&
         high <= DivideDown(kShiftedNumberMax, joined);
}

bool IsPossible(const Span& span) {
  return span.low <= span.high &&
         (span.count == 0 || (span.low <= kValueMax && span.high >= -kValueMax));
}

}  // namespace rasputin::api
