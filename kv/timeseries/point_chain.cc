// See point_chain.h.

#include "kv/timeseries/point_chain.h"

#include <glog/logging.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/strings/string_view.h"
#include "api/timeseries/bucket_scales.h"
#include "api/timeseries/cell_parts.h"
#include "api/timeseries/number_code.h"
#include "kv/timeseries/running_total.h"

namespace rasputin::kv {
namespace {

using storage::v1::RunningTotal;
using TotalCounts = google::protobuf::RepeatedField<uint64_t>;

// A point begins with these flags.
enum PointFlag : uint8_t {
  kRoleBits = 0x03,
  kThinnedFlag = 0x04,
  kStepFlag = 0x08,     // Without it, the whole total follows.
  kMsFlag = 0x10,       // The change of the gap is given in milliseconds.
  kSumGainFlag = 0x20,  // The sum has gained a whole number.
  kSumFlag = 0x40,      // The sum follows.
  kExtremesFlag = 0x80,
};

// A decoded point takes about this much memory besides its buckets.
constexpr uint64_t kPointWeightBytes = 256;
constexpr uint64_t kWeightPerLoad = 64;
// The head of a chain, or all that a point has besides its counts, is no longer.
constexpr size_t kPointFrameBytesMax = 48;

template <typename Code>
void AppendCode(Code put, uint64_t value, std::string* out) {
  std::array<char, api::kCodeBytesMax> bytes;
  out->append(bytes.data(), put(value, bytes.data()));
}

// A step does not change it.
uint64_t WeightOf(const RunningTotal& total) {
  return kPointWeightBytes + total.native().size() +
         sizeof(uint64_t) * (total.bounds_size() + total.counts_size() +
                             total.positive().counts_size() + total.negative().counts_size());
}

bool HasSameBits(double a, double b) { return api::BitsOfDouble(a) == api::BitsOfDouble(b); }

bool HasNotFallen(const TotalCounts& before, const TotalCounts& counts) {
  return std::equal(before.begin(), before.end(), counts.begin(), counts.end(),
                    [](uint64_t earlier, uint64_t count) { return earlier <= count; });
}

bool HasNotFallen(const RunningTotal::Side& before, const RunningTotal::Side& side) {
  return before.offset() == side.offset() && HasNotFallen(before.counts(), side.counts());
}

// A 0 is followed by the number of further counts that have not changed either.
void AppendGains(const TotalCounts& before, const TotalCounts& counts, std::string* out) {
  for (int i = 0; i < counts.size();) {
    AppendCode(api::PutVarint, counts[i] - before[i], out);
    const int first = i++;
    if (counts[first] != before[first]) continue;
    while (i < counts.size() && counts[i] == before[i]) ++i;
    AppendCode(api::PutVarint, i - first - 1, out);
  }
}

// Returns false if a number overflows.
bool AddGains(api::CellCursor* in, TotalCounts* counts, uint64_t* all) {
  for (uint64_t i = 0; i < static_cast<uint64_t>(counts->size()); ++i) {
    const uint64_t gain = in->Varint();
    if (gain == 0) {
      i += std::min<uint64_t>(in->Varint(), counts->size());
    } else {
      if (__builtin_add_overflow(*all, gain, all)) return false;
      counts->mutable_data()[i] += gain;
    }
  }
  return true;
}

// Returns its flags.
uint8_t AppendStep(const RunningTotal& before, const RunningTotal& total, std::string* out) {
  uint8_t flags = kStepFlag;
  const double gain = total.sum() - before.sum();
  if (gain >= 1 && gain < 0x1p48 && HasSameBits(before.sum() + std::floor(gain), total.sum())) {
    flags |= kSumGainFlag;
    AppendCode(api::PutVarint, static_cast<uint64_t>(gain), out);
  } else if (!HasSameBits(total.sum(), before.sum())) {
    flags |= kSumFlag;
    AppendCode(api::PutNumberBits, api::BitsOfDouble(total.sum()), out);
  }
  if (!HasSameBits(total.min(), before.min()) || !HasSameBits(total.max(), before.max())) {
    flags |= kExtremesFlag;
    for (const double extreme : {total.min(), total.max()})
      AppendCode(api::PutNumberBits, api::BitsOfDouble(extreme), out);
  }
  if (total.shape() == RunningTotal::SHAPE_EXPLICIT) {
    AppendGains(before.counts(), total.counts(), out);
  } else if (total.shape() == RunningTotal::SHAPE_EXPONENTIAL) {
    AppendCode(api::PutVarint, total.zero_count() - before.zero_count(), out);
    AppendGains(before.positive().counts(), total.positive().counts(), out);
    AppendGains(before.negative().counts(), total.negative().counts(), out);
  }
  return flags;
}

}  // namespace

bool IsStep(const RunningTotal& before, const RunningTotal& total) {
  return total.shape() == before.shape() && total.has_sum() == before.has_sum() &&
         total.has_min() == before.has_min() && total.has_max() == before.has_max() &&
         (KindOf(total) == api::MetricKind::kHistogram || total.sum() >= before.sum()) &&
         total.scale() == before.scale() && total.zero_count() >= before.zero_count() &&
         total.zero_threshold() == before.zero_threshold() && total.lineage() == before.lineage() &&
         total.guest() == before.guest() && total.is_summary() == before.is_summary() &&
         total.is_superseded() == before.is_superseded() &&
         total.counts_first_total() == before.counts_first_total() &&
         total.born_after_ms() == before.born_after_ms() &&
         total.has_term_from_ns() == before.has_term_from_ns() &&
         total.term_from_ns() == before.term_from_ns() && total.lease() == before.lease() &&
         total.is_native_layout() == before.is_native_layout() &&
         total.native() == before.native() && std::ranges::equal(total.bounds(), before.bounds()) &&
         HasNotFallen(before.counts(), total.counts()) &&
         HasNotFallen(before.positive(), total.positive()) &&
         HasNotFallen(before.negative(), total.negative());
}

bool Falls(const std::optional<TotalPoint>& from, const TotalPoint& to) {
  return from.has_value() && !CanFollow(to.total, from->total);
}

PointChain::const_iterator FirstFrom(const PointChain& chain, uint64_t time_ns) {
  return std::partition_point(chain.begin(), chain.end(),
                              [time_ns](const TotalPoint& one) { return one.time_ns < time_ns; });
}

size_t EncodedChain::Load() const { return bytes.size() + weight / kWeightPerLoad; }

size_t AppendChain(uint64_t stream, const PointChain& chain, std::string* points) {
  CHECK(!chain.empty());
  std::string body;
  uint64_t weight = 0;
  uint64_t gap_ns = 0;
  const TotalPoint* before = nullptr;
  for (const TotalPoint& point : chain) {
    CHECK(before == nullptr || before->time_ns < point.time_ns) << "[C-24] a chain ascends";
    const size_t flags_at = body.size();
    body.push_back(0);
    auto flags = static_cast<uint8_t>(static_cast<uint8_t>(point.role) |
                                      (point.follows_thinned ? kThinnedFlag : 0));
    const uint64_t gap = point.time_ns - (before == nullptr ? 0 : before->time_ns);
    auto change = static_cast<int64_t>(gap - std::exchange(gap_ns, before == nullptr ? 0 : gap));
    if (change % int64_t{kPointNsPerMs} == 0) {
      flags |= kMsFlag;
      change /= int64_t{kPointNsPerMs};
    }
    AppendCode(api::PutVarint, api::Fold(change), &body);
    if (before != nullptr && IsStep(before->total, point.total)) {
      flags |= AppendStep(before->total, point.total, &body);
    } else {
      AppendCode(api::PutVarint, point.total.ByteSizeLong(), &body);
      CHECK(point.total.AppendToString(&body));
    }
    body[flags_at] = static_cast<char>(flags);
    weight += WeightOf(point.total);
    before = &point;
  }
  const size_t begin = points->size();
  AppendCode(api::PutFixed64, stream, points);
  for (const uint64_t number : {chain.size(), weight, body.size()})
    AppendCode(api::PutVarint, number, points);
  points->append(body);
  return points->size() - begin + weight / kWeightPerLoad;
}

// As a step, a count of one byte can take two.
size_t LoadOfPoint(const RunningTotal& total) {
  return 2 * (total.ByteSizeLong() + kPointFrameBytesMax) + WeightOf(total) / kWeightPerLoad;
}

bool ForEachChain(absl::string_view points, absl::FunctionRef<bool(const EncodedChain&)> visit) {
  size_t load = 0;
  uint64_t stream = 0;
  for (api::CellCursor in(points); !in.AtEnd();) {
    const size_t begin = points.size() - in.left();
    EncodedChain chain;
    chain.stream = in.Fixed64();
    chain.points = in.Varint();
    chain.weight = in.Varint();
    chain.body = in.SizedBytes();
    chain.bytes = points.substr(begin, points.size() - in.left() - begin);
    load += chain.Load();
    if (!in.ok() || chain.stream <= std::exchange(stream, chain.stream) || chain.points == 0 ||
        load > api::kPointsBytesMax || !visit(chain))
      return false;
  }
  return true;
}

ChainReader::ChainReader(const EncodedChain& chain)
    : in_(chain.body), points_left_(chain.points), weight_left_(chain.weight) {
  ReadHead();
  gap_ns_ = 0;
  ok_ = (flags_ & kStepFlag) == 0;
}

void ChainReader::ReadHead() {
  flags_ = in_.Byte();
  const auto change = static_cast<uint64_t>(api::CellCursor::Unfold(in_.Varint()));
  gap_ns_ += (flags_ & kMsFlag) == 0 ? change : change * kPointNsPerMs;
  next_ns_ = point_.time_ns + gap_ns_;
}

bool ChainReader::Next() {
  if (points_left_ == 0 || !ok()) return false;
  if ((flags_ & kStepFlag) == 0) {
    const absl::string_view total = in_.SizedBytes();
    // As a guest, a total can be larger than DecodeTotal allows.
    ok_ = point_.total.ParseFromArray(total.data(), static_cast<int>(total.size())) &&
          IsPossible(point_.total);
    point_weight_ = WeightOf(point_.total);
    // Unknown fields would have no weight.
    ok_ = ok_ && total.size() <= 2 * point_weight_;
  } else {
    ok_ = ReadStep();
  }
  ok_ = ok_ && next_ns_ > point_.time_ns && point_weight_ <= weight_left_;
  weight_left_ -= point_weight_;
  point_.time_ns = next_ns_;
  point_.role = static_cast<PointRole>(flags_ & kRoleBits);
  point_.follows_thinned = (flags_ & kThinnedFlag) != 0;
  if (--points_left_ > 0) {
    ReadHead();
  } else if (!in_.AtEnd()) {
    ok_ = false;
  }
  return ok();
}

bool ChainReader::ReadStep() {
  RunningTotal& total = point_.total;
  if ((flags_ & kSumGainFlag) != 0) total.set_sum(total.sum() + static_cast<double>(in_.Varint()));
  if ((flags_ & kSumFlag) != 0) total.set_sum(in_.Number());
  if ((flags_ & kExtremesFlag) != 0) {
    const double min = in_.Number();
    const double max = in_.Number();
    if (total.has_min()) total.set_min(min);
    if (total.has_max()) total.set_max(max);
  }
  uint64_t count = total.count();
  if (total.shape() == RunningTotal::SHAPE_EXPLICIT) {
    if (!AddGains(&in_, total.mutable_counts(), &count)) return false;
  } else if (total.shape() == RunningTotal::SHAPE_EXPONENTIAL) {
    const uint64_t zeros = in_.Varint();
    total.set_zero_count(total.zero_count() + zeros);
    if (__builtin_add_overflow(count, zeros, &count) ||
        (total.has_positive() &&
         !AddGains(&in_, total.mutable_positive()->mutable_counts(), &count)) ||
        (total.has_negative() &&
         !AddGains(&in_, total.mutable_negative()->mutable_counts(), &count))) {
      return false;
    }
  }
  total.set_count(count);
  return HasPossibleSummary(total);
}

bool ChainReader::SkipSteps(uint64_t until_ms) {
  const auto is_skipped = [&] {
    const auto role = static_cast<PointRole>(flags_ & kRoleBits);
    return (flags_ & kStepFlag) != 0 && next_ns_ / kPointNsPerMs <= until_ms &&
           (role == PointRole::kOwn || role == PointRole::kFromZero) &&
           ((flags_ & kThinnedFlag) != 0 ||
            next_ns_ / kPointNsPerMs - point_.time_ms() <= kStreamPauseMs);
  };
  bool has_skipped = false;
  while (is_skipped() && Next()) has_skipped = true;
  return has_skipped;
}

bool ForEachGrowth(absl::string_view points, GrowthGrain grain,
                   absl::FunctionRef<void(const StreamGrowth&)> visit) {
  RunningTotal before;
  return ForEachChain(points, [&](const EncodedChain& chain) {
    ChainReader reader(chain);
    const TotalPoint& point = reader.point();
    for (StreamGrowth growth{chain.stream, nullptr, &point}; reader.Next();) {
      if (growth.before == nullptr) growth.since_ms = point.time_ms();
      growth.is_baseline = growth.before == nullptr && point.role == PointRole::kOwn;
      growth.is_dense = growth.before != nullptr && point.follows_thinned;
      if (point.counts()) {
        const uint64_t grain_ms = KindOf(point.total) == api::MetricKind::kCounter
                                      ? grain.of_counters_ms
                                      : grain.of_histograms_ms;
        // After a reset, a later total could pass for one without.
        if (grain_ms > 0 && growth.before != nullptr && !growth.follows_pause() &&
            IsStep(before, point.total)) {
          growth.is_dense |= reader.SkipSteps(growth.since_ms + grain_ms);
        }
        if (!reader.ok()) break;
        visit(growth);
      }
      before = point.total;
      growth.before = &before;
      growth.since_ms = point.time_ms();
    }
    return reader.ok();
  });
}

bool CountPoints(api::Histogram* cell) {
  const std::string points = cell->points();
  cell->set_points("");
  return ForEachGrowth(points, {}, [cell](const StreamGrowth& growth) {
    if (!growth.is_baseline)
      AddGrowth(growth.point->total, growth.before, growth.point->time_ms(), cell);
  });
}

bool HasSoundPoints(absl::string_view cell) {
  api::EncodedCell parts;
  return api::SplitCell(cell, &parts) && ForEachChain(parts.points, [](const EncodedChain& chain) {
           ChainReader reader(chain);
           while (reader.Next()) continue;
           return reader.ok() && reader.point().role != PointRole::kCopy;
         });
}

bool ListNewestPoints(absl::string_view points, std::vector<api::LastPoint>* last_points) {
  return ForEachChain(points, [last_points](const EncodedChain& chain) {
    ChainReader reader(chain);
    while (reader.Next()) continue;
    last_points->push_back(
        {chain.stream, reader.point().time_ns, reader.point().total.SerializeAsString()});
    return reader.ok();
  });
}

bool ListGuests(absl::string_view points, std::vector<api::LastPoint>* last_points) {
  return ForEachChain(points, [last_points](const EncodedChain& chain) {
    if (!IsSharedChain(chain.stream)) return true;
    std::map<uint64_t, uint64_t> newest_ns;
    ChainReader reader(chain);
    for (const TotalPoint& point = reader.point(); reader.Next();) {
      if (point.counts() && point.total.guest() != 0)
        newest_ns[point.total.guest()] = point.time_ns;
    }
    for (const auto& [stream, time_ns] : newest_ns) last_points->push_back({stream, time_ns, {}});
    return reader.ok();
  });
}

}  // namespace rasputin::kv
