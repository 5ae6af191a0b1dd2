// See chunk_formats.h.

#include "server/front/services/prometheus/chunk_formats.h"

#include <algorithm>
#include <bit>
#include <cstdint>
#include <string>
#include <tuple>
#include <utility>

#include "absl/base/casts.h"
#include "server/front/services/prometheus/native_buckets.h"

namespace rasputin::server {
namespace {

// A number of a histogram has as many leading ones as its width has a place in this list.
constexpr int kVarbitWidths[] = {3, 6, 9, 12, 18, 25, 56};

// The range has one more positive number than that of a two's complement.
bool FitsSignedBits(int64_t number, int count) {
  const int64_t half = int64_t{1} << (count - 1);
  return number > -half && number <= half;
}

void PutVarbits(uint64_t number, bool is_signed, ChunkBits* out) {
  if (number == 0) return out->Put(0, 1);
  for (const int width : kVarbitWidths) {
    out->Put(1, 1);
    if (is_signed ? FitsSignedBits(static_cast<int64_t>(number), width) : number >> width == 0)
      return out->Put(number & ((uint64_t{1} << width) - 1), width + 1);
  }
  out->Put(1, 1);
  out->Put(number, 64);
}

void PutSigned(int64_t number, ChunkBits* out) { PutVarbits(number, /*is_signed=*/true, out); }
void PutUnsigned(uint64_t number, ChunkBits* out) { PutVarbits(number, /*is_signed=*/false, out); }
void PutDouble(double number, ChunkBits* out) { out->Put(absl::bit_cast<uint64_t>(number), 64); }

void PutHistogramLayout(const prometheus::Histogram& histogram, ChunkBits* out) {
  out->Put(0xff, 8);  // The threshold follows in full.
  PutDouble(histogram.zero_threshold(), out);
  PutSigned(histogram.schema(), out);
  for (const auto* spans : {&histogram.positive_spans(), &histogram.negative_spans()}) {
    PutUnsigned(spans->size(), out);
    for (const prometheus::BucketSpan& span : *spans) {
      PutUnsigned(span.length(), out);
      PutSigned(span.offset(), out);
    }
  }
  if (histogram.schema() != kCustomBucketsSchema) return;
  PutUnsigned(histogram.custom_values_size(), out);
  for (const double bound : histogram.custom_values()) {
    out->Put(0, 1);  // So does the bound.
    PutDouble(bound, out);
  }
}

}  // namespace

void ChunkBits::Put(uint64_t bits, int count) {
  while (count > 0) {
    const int taken = std::min(count, 32);
    count -= taken;
    rest_ = rest_ << taken | (bits >> count & ((uint64_t{1} << taken) - 1));
    for (rest_count_ += taken; rest_count_ >= 8; rest_count_ -= 8)
      bytes_.push_back(static_cast<char>(rest_ >> (rest_count_ - 8)));
  }
}

std::string ChunkBits::Take() {
  if (rest_count_ > 0) Put(0, 8 - rest_count_);
  return std::exchange(bytes_, {});
}

void XorChunk::Add(uint64_t time_ms, uint64_t bits) {
  const uint64_t distance_ms = time_ms - last_ms_;
  const auto change = static_cast<int64_t>(distance_ms - distance_ms_);
  if (size_ == 0) {
    first_ms_ = time_ms;
    leading_ = 64;
    out_.Put(0, 16);  // The number of samples goes here.
    PutVarint(time_ms << 1);
    out_.Put(bits, 64);
  } else if (size_ == 1) {
    PutVarint(distance_ms);
  } else if (change == 0) {
    out_.Put(0, 1);
  } else {
    const auto [prefix, prefix_count, count] = FitsSignedBits(change, 14)   ? std::tuple(2, 2, 14)
                                               : FitsSignedBits(change, 17) ? std::tuple(6, 3, 17)
                                               : FitsSignedBits(change, 20) ? std::tuple(14, 4, 20)
                                                                            : std::tuple(15, 4, 64);
    out_.Put(prefix, prefix_count);
    out_.Put(change, count);
  }
  if (size_++ > 0) PutValue(bits ^ bits_);
  last_ms_ = time_ms;
  distance_ms_ = distance_ms;
  bits_ = bits;
}

void XorChunk::PutVarint(uint64_t number) {
  for (; number >= 0x80; number >>= 7) out_.Put(number | 0x80, 8);
  out_.Put(number, 8);
}

void XorChunk::PutValue(uint64_t change) {
  if (change == 0) return out_.Put(0, 1);
  const int leading = std::min(std::countl_zero(change), 31);
  const int trailing = std::countr_zero(change);
  if (leading >= leading_ && trailing >= trailing_) {
    out_.Put(0b10, 2);
  } else {
    leading_ = leading;
    trailing_ = trailing;
    out_.Put(0b11 << 5 | leading, 7);
    out_.Put(64 - leading - trailing, 6);  // 64 is written as 0.
  }
  out_.Put(change >> trailing_, 64 - leading_ - trailing_);
}

prometheus::Chunk XorChunk::Take() {
  prometheus::Chunk chunk;
  chunk.set_min_time_ms(static_cast<int64_t>(first_ms_));
  chunk.set_max_time_ms(static_cast<int64_t>(last_ms_));
  chunk.set_type(prometheus::Chunk::XOR);
  chunk.set_data(out_.Take());
  (*chunk.mutable_data())[1] = static_cast<char>(std::exchange(size_, 0));
  return chunk;
}

prometheus::Chunk ChunkOfHistogram(const prometheus::Histogram& histogram) {
  const bool is_float = histogram.count_case() == prometheus::Histogram::kCountFloat;
  ChunkBits out;
  out.Put(1, 16);
  out.Put(histogram.reset_hint() == prometheus::Histogram::GAUGE ? 0xc0 : 0, 8);
  PutHistogramLayout(histogram, &out);
  PutSigned(histogram.timestamp(), &out);
  if (is_float) {
    for (const double number :
         {histogram.count_float(), histogram.zero_count_float(), histogram.sum()}) {
      PutDouble(number, &out);
    }
    for (const double count : histogram.positive_counts()) PutDouble(count, &out);
    for (const double count : histogram.negative_counts()) PutDouble(count, &out);
  } else {
    PutUnsigned(histogram.count_int(), &out);
    PutUnsigned(histogram.zero_count_int(), &out);
    PutDouble(histogram.sum(), &out);
    for (const int64_t delta : histogram.positive_deltas()) PutSigned(delta, &out);
    for (const int64_t delta : histogram.negative_deltas()) PutSigned(delta, &out);
  }
  prometheus::Chunk chunk;
  chunk.set_min_time_ms(histogram.timestamp());
  chunk.set_max_time_ms(histogram.timestamp());
  chunk.set_type(is_float ? prometheus::Chunk::FLOAT_HISTOGRAM : prometheus::Chunk::HISTOGRAM);
  chunk.set_data(out.Take());
  return chunk;
}

}  // namespace rasputin::server
