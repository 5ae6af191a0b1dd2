// See running_total.h.

#include "kv/timeseries/running_total.h"

#include <algorithm>
#include <cstdint>
#include <limits>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "api/timeseries/cell_parts.h"

namespace rasputin::kv {
namespace {

using storage::v1::RunningTotal;
using ExponentialSide = std::vector<api::ExponentialBuckets::Bucket>;

constexpr double kUnbounded = std::numeric_limits<double>::infinity();
constexpr int32_t kSenderScaleMax = 20;

// Takes the counts away from `*left`. Returns false if they are more.
bool TakeCounts(const google::protobuf::RepeatedField<uint64_t>& counts, uint64_t* left) {
  for (const uint64_t count : counts) {
    if (count > *left) return false;
    *left -= count;
  }
  return true;
}

bool HasPossibleBuckets(const RunningTotal& total) {
  uint64_t left = total.count();
  if (total.shape() == RunningTotal::SHAPE_EXPLICIT) {
    double low = -kUnbounded;
    for (const double bound : total.bounds()) {
      if (!(low < bound && bound < kUnbounded)) return false;
      low = bound;
    }
    return total.counts_size() == total.bounds_size() + 1 && TakeCounts(total.counts(), &left) &&
           left == 0;
  }
  for (const RunningTotal::Side* side : {&total.positive(), &total.negative()}) {
    const int64_t end = int64_t{side->offset()} + side->counts_size();
    if (end > std::numeric_limits<int32_t>::max() || !TakeCounts(side->counts(), &left))
      return false;
  }
  return total.shape() == RunningTotal::SHAPE_EXPONENTIAL && left == total.zero_count() &&
         total.scale() >= api::kExponentialScaleMin && total.scale() <= kSenderScaleMax &&
         total.zero_threshold() >= 0 && api::IsRecordable(total.zero_threshold());
}

// The shift rounds down, also below 0.
ExponentialSide BucketsOf(const RunningTotal::Side& side, int shift) {
  ExponentialSide buckets;
  for (int i = 0; i < side.counts_size(); ++i) {
    if (side.counts(i) == 0) continue;
    const int32_t index = (side.offset() + i) >> shift;
    if (buckets.empty() || buckets.back().index != index) buckets.push_back({index, 0});
    buckets.back().count += side.counts(i);
  }
  return buckets;
}

api::ExponentialBuckets BucketsAt(int32_t scale, const RunningTotal& total) {
  const int shift = total.scale() - scale;
  return {scale, total.zero_threshold(), total.zero_count(), BucketsOf(total.positive(), shift),
          BucketsOf(total.negative(), shift)};
}

// These return false if a bucket has fallen.
bool SubtractSide(const ExponentialSide& before, ExponentialSide* side) {
  auto bucket = side->begin();
  for (const api::ExponentialBuckets::Bucket& earlier : before) {
    while (bucket != side->end() && bucket->index < earlier.index) ++bucket;
    if (bucket == side->end() || bucket->index != earlier.index || bucket->count < earlier.count)
      return false;
    bucket->count -= earlier.count;
  }
  side->erase(std::remove_if(side->begin(), side->end(), [](auto one) { return one.count == 0; }),
              side->end());
  return true;
}

bool SubtractExponential(const RunningTotal& total, const RunningTotal& before,
                         api::ExponentialBuckets* growth) {
  // A sender without values in buckets may name any scale.
  const bool has_scale = before.count() > before.zero_count();
  *growth = BucketsAt(has_scale ? std::min(total.scale(), before.scale()) : total.scale(), total);
  if (total.zero_count() < before.zero_count()) return false;
  growth->zero_count -= before.zero_count();
  if (!has_scale) return true;
  const api::ExponentialBuckets earlier = BucketsAt(growth->scale, before);
  return SubtractSide(earlier.positive, &growth->positive) &&
         SubtractSide(earlier.negative, &growth->negative);
}

// The spans end at the bounds that both have.
bool SubtractExplicit(const RunningTotal& total, const RunningTotal& before,
                      std::vector<api::Span>* growth) {
  const auto end_of = [](const RunningTotal& one, int bucket) {
    return bucket < one.bounds_size() ? one.bounds(bucket) : kUnbounded;
  };
  growth->reserve(total.counts_size());
  api::Span span{-kUnbounded, 0, 0};
  uint64_t earlier = 0;
  for (int i = 0, k = 0; i < total.counts_size(); ++i) {
    span.high = end_of(total, i);
    span.count += total.counts(i);
    for (; k < before.counts_size() && end_of(before, k) <= span.high; ++k)
      earlier += before.counts(k);
    if (k == 0 || end_of(before, k - 1) != span.high) continue;
    if (span.count < earlier) return false;
    span.count -= std::exchange(earlier, 0);
    growth->push_back(span);
    span = {span.high, 0, 0};
  }
  return true;
}

api::Distribution WholeOf(const RunningTotal& total) {
  api::Distribution whole;
  if (total.has_sum()) whole.sum = total.sum();
  if (total.has_min()) whole.min = total.min();
  if (total.has_max()) whole.max = total.max();
  if (total.shape() == RunningTotal::SHAPE_EXPONENTIAL) {
    whole.exponential = BucketsAt(total.scale(), total);
    return whole;
  }
  whole.spans.reserve(total.counts_size());
  for (int i = 0; i < total.counts_size(); ++i) {
    whole.spans.push_back({i == 0 ? -kUnbounded : total.bounds(i - 1),
                           i == total.bounds_size() ? kUnbounded : total.bounds(i),
                           total.counts(i)});
  }
  return whole;
}

// Returns nullopt after a reset.
std::optional<api::Distribution> GrowthBeyond(const RunningTotal& before,
                                              const RunningTotal& total) {
  if (total.count() < before.count()) return std::nullopt;
  api::Distribution growth;
  if (total.shape() != before.shape() || total.zero_threshold() != before.zero_threshold()) {
    growth.spans = {{-kUnbounded, kUnbounded, total.count() - before.count()}};
  } else if (total.shape() == RunningTotal::SHAPE_EXPLICIT
                 ? !SubtractExplicit(total, before, &growth.spans)
                 : !SubtractExponential(total, before, &growth.exponential)) {
    return std::nullopt;
  }
  if (total.has_sum() && before.has_sum()) growth.sum = total.sum() - before.sum();
  if (total.has_min()) growth.min = total.min();
  if (total.has_max()) growth.max = total.max();
  // An extreme that has moved outwards is one of the new values.
  growth.min_is_bound = !before.has_min() || total.min() >= before.min();
  growth.max_is_bound = !before.has_max() || total.max() <= before.max();
  return growth;
}

// Returns the number of values that are left. Each bucket rounds at another place, or all rare
// values would fall into the last part.
uint64_t CutToPart(GrowthPart part, uint64_t whole, api::Distribution* growth) {
  uint64_t left = 0;
  uint32_t phase = 0;
  const auto cut = [&](uint64_t* count) {
    phase += 0x9e3779b9;
    const auto up_to = [&](double fraction) {
      const double passed = static_cast<double>(*count) * fraction + phase * 0x1p-32;
      return fraction < 1 && passed < 0x1p64 ? std::min(static_cast<uint64_t>(passed), *count)
                                             : *count;
    };
    left += * count = up_to(part.to) - up_to(part.from);
  };
  for (api::Span& span : growth->spans) cut(&span.count);
  cut(&growth->exponential.zero_count);
  for (ExponentialSide* side : {&growth->exponential.positive, &growth->exponential.negative}) {
    for (api::ExponentialBuckets::Bucket& bucket : *side) cut(&bucket.count);
    std::erase_if(*side, [](auto bucket) { return bucket.count == 0; });
  }
  if (growth->sum.has_value())
    *growth->sum *= static_cast<double>(left) / static_cast<double>(whole);
  growth->min_is_bound = growth->max_is_bound = true;
  return left;
}

}  // namespace

bool IsPossible(const RunningTotal& total) {
  return HasPossibleSummary(total) &&
         (total.shape() == RunningTotal::SHAPE_UNSPECIFIED || HasPossibleBuckets(total));
}

bool HasPossibleSummary(const RunningTotal& total) {
  if (total.shape() == RunningTotal::SHAPE_UNSPECIFIED)
    return total.has_sum() && api::IsRecordable(total.sum());
  return total.sum() >= -api::kSumMax && total.sum() <= api::kSumMax &&
         api::IsRecordable(total.min()) && api::IsRecordable(total.max()) &&
         (!total.has_min() || !total.has_max() || total.min() <= total.max());
}

bool DecodeTotal(absl::string_view bytes, RunningTotal* total) {
  return bytes.size() <= api::kLastPointStateBytesMax &&
         total->ParseFromArray(bytes.data(), static_cast<int>(bytes.size())) && IsPossible(*total);
}

void LowerScale(int32_t scale, RunningTotal* total) {
  if (scale >= total->scale()) return;
  for (RunningTotal::Side* side : {total->mutable_positive(), total->mutable_negative()}) {
    const ExponentialSide buckets = BucketsOf(*side, total->scale() - scale);
    side->Clear();
    if (!buckets.empty()) side->set_offset(buckets.front().index);
    for (const api::ExponentialBuckets::Bucket& bucket : buckets) {
      while (side->counts_size() < bucket.index - side->offset()) side->add_counts(0);
      side->add_counts(bucket.count);
    }
  }
  total->set_scale(scale);
}

api::MetricKind KindOf(const RunningTotal& total) {
  return total.shape() == RunningTotal::SHAPE_UNSPECIFIED ? api::MetricKind::kCounter
                                                          : api::MetricKind::kHistogram;
}

bool HasGrown(const RunningTotal& total, const RunningTotal& before) {
  return KindOf(total) == api::MetricKind::kCounter ? total.sum() > before.sum()
                                                    : total.count() > before.count();
}

bool CanFollow(const RunningTotal& total, const RunningTotal& before) {
  if (KindOf(total) != KindOf(before)) return false;
  if (KindOf(total) == api::MetricKind::kCounter) return total.sum() >= before.sum();
  return before.count() == 0 || GrowthBeyond(before, total).has_value();
}

void AddGrowth(const RunningTotal& total, const RunningTotal* before, uint64_t time_ms,
               api::Histogram* cell, GrowthPart part) {
  if (before != nullptr && KindOf(*before) != KindOf(total)) before = nullptr;
  if (KindOf(total) == api::MetricKind::kCounter) {
    const bool goes_on = before != nullptr && total.sum() >= before->sum();
    const double growth = std::min(total.sum() - (goes_on ? before->sum() : 0), api::kValueMax);
    return cell->Add(part.is_whole() ? growth : growth * part.to - growth * part.from, time_ms);
  }
  std::optional<api::Distribution> growth;
  if (before != nullptr && before->count() > 0) growth = GrowthBeyond(*before, total);
  uint64_t count = total.count() - (growth.has_value() ? before->count() : 0);
  if (count == 0) return;
  if (!growth.has_value()) growth = WholeOf(total);
  if (!part.is_whole()) count = CutToPart(part, count, &*growth);
  if (count == 0 || cell->Add(*growth, time_ms)) return;
  // The sender's extremes, sum or buckets contradict each other. Its count holds in any case.
  growth->min = growth->max = std::nullopt;
  if (cell->Add(*growth, time_ms)) return;
  growth->exponential = {};
  growth->spans = {{-kUnbounded, kUnbounded, count}};
  if (cell->Add(*growth, time_ms)) return;
  growth->sum = std::nullopt;
  static_cast<void>(cell->Add(*growth, time_ms));
}

}  // namespace rasputin::kv
