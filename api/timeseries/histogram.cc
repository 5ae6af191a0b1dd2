// See histogram.h.

#include "api/timeseries/histogram.h"

#include <endian.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"

namespace rasputin::api {
namespace {

constexpr int32_t kBucketMax = 4436;  // This is the bucket of kValueMax.
constexpr double kSumMax = 0x1p128;
constexpr size_t kVarintBytesMax = 10;

uint64_t BitsOf(double value) {
  uint64_t bits = 0;
  std::memcpy(&bits, &value, sizeof(bits));
  return bits;
}

double FromBits(uint64_t bits) {
  double value = 0;
  std::memcpy(&value, &bits, sizeof(value));
  return value;
}

// Finds round(100 ln x) for an x from 1 to kValueMax. The exponent and seven further bits of x name
// a slice that is narrower than a bucket, so one comparison settles the rest.
class BucketTable {
 public:
  BucketTable() {
    double end = 1.005012520859401;  // This is e^0.005.
    for (double& one : ends_) {
      one = end;
      end *= 1.010050167084168;  // This is e^0.01.
    }
    uint16_t bucket = 0;
    for (uint64_t slice = 0; slice < firsts_.size(); ++slice) {
      if (FromBits(BitsOf(1) + (slice << kShift)) >= ends_[bucket]) ++bucket;
      firsts_[slice] = bucket;
    }
  }

  int32_t Find(double x) const {
    const int32_t first = firsts_[(BitsOf(x) - BitsOf(1)) >> kShift];
    return x < ends_[first] ? first : first + 1;
  }

 private:
  static constexpr int kShift = 52 - 7;
  std::array<double, kBucketMax + 1> ends_;
  std::array<uint16_t, 64 * 128 + 1> firsts_;
};

int32_t DivideDown(int32_t bucket, uint32_t divisor) {
  if (divisor == 1) return bucket;
  const auto by = static_cast<int32_t>(divisor);
  return (bucket < 0 ? bucket - by + 1 : bucket) / by;
}

void AddSaturating(uint64_t count, uint64_t* to) {
  if (__builtin_add_overflow(*to, count, to)) *to = ~uint64_t{0};
}

bool IsSum(double sum) { return sum >= -kSumMax && sum <= kSumMax; }

bool IsPossible(const Histogram::Summary& summary) {
  return IsSum(summary.sum) && IsRecordable(summary.min) && IsRecordable(summary.max) &&
         IsRecordable(summary.last) && summary.min <= summary.max && summary.buckets_joined >= 1 &&
         summary.buckets_joined <= kBucketsJoinedMax;
}

bool AreBuckets(int32_t low, int32_t high, uint32_t joined) {
  return DivideDown(-kBucketMax, joined) <= low && low <= high &&
         high <= DivideDown(kBucketMax, joined);
}

char* PutVarint(uint64_t value, char* out) {
  for (; value >= 0x80; value >>= 7) *out++ = static_cast<char>(value | 0x80);
  *out++ = static_cast<char>(value);
  return out;
}

char* PutDouble(double value, char* out) {
  for (int shift = 56; shift >= 0; shift -= 8) *out++ = static_cast<char>(BitsOf(value) >> shift);
  return out;
}

// Leaves `*at` null if the varint has no end.
inline uint64_t TakeVarint(const char** at, const char* end) {
  uint64_t value = 0;
  for (int shift = 0; shift < 64 && *at != nullptr && *at != end; shift += 7) {
    const auto byte = static_cast<uint8_t>(*(*at)++);
    value |= static_cast<uint64_t>(byte & 0x7f) << shift;
    if (byte < 0x80) return value;
  }
  *at = nullptr;
  return 0;
}

struct Decoded {
  Histogram::Summary summary;
  int32_t low = 0;
  int32_t high = 0;
  absl::string_view pairs;
};

bool DecodeFront(absl::string_view encoded, Decoded* out) {
  if (encoded.size() <= 4 * sizeof(double)) return false;
  const char* at = encoded.data();
  const char* const end = at + encoded.size();
  Histogram::Summary& summary = out->summary;
  for (double* field : {&summary.sum, &summary.min, &summary.max, &summary.last}) {
    uint64_t bits = 0;
    std::memcpy(&bits, at, sizeof(bits));
    at += sizeof(bits);
    *field = FromBits(be64toh(bits));
  }
  summary.buckets_joined = static_cast<uint8_t>(*at++);
  summary.count = TakeVarint(&at, end);
  summary.last_time_ms = TakeVarint(&at, end);
  const uint64_t low = TakeVarint(&at, end);
  const uint64_t span = TakeVarint(&at, end);
  if (at == nullptr || at == end || std::max(low, span) > uint64_t{2} * kBucketMax) return false;
  out->low = static_cast<int32_t>(low) - kBucketMax;
  out->high = out->low + static_cast<int32_t>(span);
  out->pairs = {at, static_cast<size_t>(end - at)};
  return summary.count != 0 && IsPossible(summary) &&
         AreBuckets(out->low, out->high, summary.buckets_joined);
}

// Gives `visit` the distance of each bucket from the lowest one, and its count. Queries spend most
// of their time here, and most pairs have two bytes.
template <typename Visit>
bool ForEachBucket(const Decoded& decoded, Visit visit) {
  const auto span = static_cast<uint64_t>(decoded.high - decoded.low);
  const char* at = decoded.pairs.data();
  const char* const end = at + decoded.pairs.size();
  uint64_t distance = 0;
  while (end - at >= 2) {
    uint64_t gap = static_cast<uint8_t>(at[0]);
    uint64_t count = static_cast<uint8_t>(at[1]);
    if (__builtin_expect((gap | count) < 0x80, 1)) {
      at += 2;
    } else {
      gap = TakeVarint(&at, end);
      count = TakeVarint(&at, end);
      if (at == nullptr || gap > span) return false;
    }
    distance += gap;
    if (distance > span || count == 0) return false;
    visit(distance, count);
  }
  return at == end;
}

// A client's logarithm may round the other way.
bool IsNear(double value, int32_t bucket, uint32_t joined) {
  const int32_t own = DivideDown(BucketOf(value), joined);
  return bucket >= own - 1 && bucket <= own + 1;
}

}  // namespace

int32_t BucketOf(double value) {
  static const BucketTable table;
  return value < 0 ? -table.Find(1 - value) : table.Find(1 + value);
}

std::optional<Histogram::Summary> Histogram::Inspect(absl::string_view encoded) {
  Decoded decoded;
  if (!DecodeFront(encoded, &decoded)) return std::nullopt;
  if (!ForEachBucket(decoded, [](uint64_t, uint64_t) {})) return std::nullopt;
  return decoded.summary;
}

void Histogram::Clear() {
  summary_ = {};
  counts_.clear();
}

absl::Status Histogram::Assign(const timeseries::v1::Histogram& message) {
  Clear();
  const int size = message.buckets_size();
  uint64_t count = 0;
  for (const uint64_t one : message.counts()) AddSaturating(one, &count);
  if (size != message.counts_size() || count != message.count()) {
    return absl::InvalidArgumentError(
        "a histogram needs one of `counts` for each of `buckets`, and their sum as `count`");
  }
  if (count == 0) return absl::OkStatus();
  const uint32_t joined = std::max(message.buckets_joined(), 1U);
  const Summary summary{count,          message.sum(),          message.min(), message.max(),
                        message.last(), message.last_time_ms(), joined};
  if (!IsPossible(summary)) {
    return absl::InvalidArgumentError(
        "a histogram needs a finite sum, values between -2^64 and 2^64, `min` not above `max`, and "
        "at most 64 joined buckets");
  }
  const int32_t low = message.buckets(0);
  const int32_t high = message.buckets(size - 1);
  bool valid = AreBuckets(low, high, joined) && IsNear(summary.min, low, joined) &&
               IsNear(summary.max, high, joined);
  for (int i = 0; i < size && valid; ++i) {
    valid = message.counts(i) != 0 && (i == 0 || message.buckets(i - 1) < message.buckets(i));
  }
  if (!valid) {
    return absl::InvalidArgumentError(
        "the buckets of a histogram must ascend from that of `min` to that of `max`, and none may "
        "be empty; the bucket of v is round(100 ln(1 + |v|)) with the sign of v");
  }
  summary_ = summary;
  Cover(low, high);
  for (int i = 0; i < size; ++i) counts_[message.buckets(i) - first_] = message.counts(i);
  return absl::OkStatus();
}

void Histogram::AddSummary(const Summary& other) {
  summary_.min = empty() ? other.min : std::min(summary_.min, other.min);
  summary_.max = empty() ? other.max : std::max(summary_.max, other.max);
  // The inner clamp keeps a compiler from fusing this addition with a caller's multiplication.
  summary_.sum =
      std::clamp(summary_.sum + std::clamp(other.sum, -kSumMax, kSumMax), -kSumMax, kSumMax);
  if (empty() || other.last_time_ms >= summary_.last_time_ms) {
    summary_.last = other.last;
    summary_.last_time_ms = other.last_time_ms;
  }
  AddSaturating(other.count, &summary_.count);
}

void Histogram::Cover(int32_t low, int32_t high) {
  if (counts_.empty()) first_ = low;
  if (low < first_) {
    // Some spare room keeps falling values from moving all counts each time.
    const int32_t added = first_ - low + static_cast<int32_t>(counts_.size() / 8);
    counts_.insert(counts_.begin(), added, 0);
    first_ -= added;
  }
  const int32_t size = high - first_ + 1;
  if (static_cast<size_t>(size) > counts_.size()) counts_.resize(size);
}

void Histogram::Add(double value, uint64_t time_ms, uint64_t times) {
  if (times == 0) return;
  const int32_t bucket = DivideDown(BucketOf(value), summary_.buckets_joined);
  Cover(bucket, bucket);
  AddSaturating(times, &counts_[bucket - first_]);
  AddSummary({times, value * static_cast<double>(times), value, value, value, time_ms});
}

bool Histogram::AddEncoded(absl::string_view encoded) {
  Decoded other;
  if (!DecodeFront(encoded, &other)) return false;
  const uint32_t joined = other.summary.buckets_joined;
  if (summary_.buckets_joined % joined != 0 && !Join(joined)) return false;
  const uint32_t divisor = summary_.buckets_joined / joined;
  AddSummary(other.summary);
  Cover(DivideDown(other.low, divisor), DivideDown(other.high, divisor));
  if (divisor == 1) {
    uint64_t* const counts = &counts_[other.low - first_];
    return ForEachBucket(other, [counts](uint64_t distance, uint64_t count) {
      AddSaturating(count, counts + distance);
    });
  }
  return ForEachBucket(other, [&](uint64_t distance, uint64_t count) {
    const int32_t bucket = DivideDown(other.low + static_cast<int32_t>(distance), divisor);
    AddSaturating(count, &counts_[bucket - first_]);
  });
}

bool Histogram::Join(uint32_t buckets_joined) {
  if (buckets_joined == 0 || buckets_joined % summary_.buckets_joined != 0) return false;
  const uint32_t divisor = buckets_joined / std::exchange(summary_.buckets_joined, buckets_joined);
  if (divisor == 1) return true;
  int32_t bucket = std::exchange(first_, DivideDown(first_, divisor));
  for (uint64_t& count : counts_) {
    const uint64_t moved = std::exchange(count, 0);
    AddSaturating(moved, &counts_[DivideDown(bucket++, divisor) - first_]);
  }
  return true;
}

bool Histogram::SetSum(double sum) {
  if (IsSum(sum)) summary_.sum = sum;
  return IsSum(sum);
}

std::string Histogram::Encode() const {
  if (empty()) return "";
  int32_t low = 0;
  auto high = static_cast<int32_t>(counts_.size()) - 1;
  while (counts_[low] == 0) ++low;
  while (counts_[high] == 0) --high;
  std::string encoded;
  std::array<char, 2048> buffer;
  char* out = buffer.data();
  for (const double field : {summary_.sum, summary_.min, summary_.max, summary_.last}) {
    out = PutDouble(field, out);
  }
  *out++ = static_cast<char>(summary_.buckets_joined);
  out = PutVarint(summary_.count, out);
  out = PutVarint(summary_.last_time_ms, out);
  out = PutVarint(first_ + low + kBucketMax, out);
  out = PutVarint(high - low, out);
  const uint64_t* const counts = counts_.data();
  for (int32_t i = low, before = low; i <= high; ++i) {
    if (counts[i] == 0) continue;
    out = PutVarint(counts[i], PutVarint(i - before, out));
    before = i;
    if (i == high || out > &buffer[buffer.size() - 2 * kVarintBytesMax]) {
      encoded.append(buffer.data(), out - buffer.data());
      out = buffer.data();
    }
  }
  return encoded;
}

void Histogram::ToMessage(bool with_buckets, timeseries::v1::Histogram* message) const {
  message->Clear();
  message->set_count(summary_.count);
  message->set_sum(summary_.sum);
  message->set_min(summary_.min);
  message->set_max(summary_.max);
  message->set_last(summary_.last);
  message->set_last_time_ms(summary_.last_time_ms);
  message->set_buckets_joined(summary_.buckets_joined);
  for (size_t i = 0; with_buckets && i < counts_.size(); ++i) {
    if (counts_[i] == 0) continue;
    message->add_buckets(first_ + static_cast<int32_t>(i));
    message->add_counts(counts_[i]);
  }
}

double Histogram::Quantile(double quantile) const {
  const auto count = static_cast<double>(summary_.count);
  // Without the last factor, 0.07 x 100 would be a little more than 7.
  const double rank = std::ceil(quantile * count * (1 - 1e-15));
  if (rank <= 1) return summary_.min;
  double seen = 0;
  for (size_t i = 0; rank < count && i < counts_.size(); ++i) {
    seen += static_cast<double>(counts_[i]);
    if (seen < rank) continue;
    const double middle = (first_ + static_cast<double>(i) + 0.5) * summary_.buckets_joined - 0.5;
    const double value = std::copysign(std::expm1(std::fabs(middle) / 100), middle);
    return std::clamp(value, summary_.min, summary_.max);
  }
  return summary_.max;
}

double Histogram::Error() const { return std::expm1(0.005 * summary_.buckets_joined); }

}  // namespace rasputin::api
