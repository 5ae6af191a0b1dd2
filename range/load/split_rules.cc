// See split_rules.h.

#include "range/load/split_rules.h"

#include <algorithm>

#include "kv/types/table.h"

namespace rasputin::range {

void SizeCap::Follow(uint64_t size_bytes, uint64_t threshold_bytes) {
  if (threshold_bytes_ == 0 || threshold_bytes < threshold_bytes_) found_bytes_ = size_bytes;
  threshold_bytes_ = threshold_bytes;
}

type::v1::SplitThresholds ThresholdsInForce(const SplitRules& rules,
                                            const type::v1::SplitThresholds& collection) {
  type::v1::SplitThresholds in_force = collection;
  if (in_force.size_bytes() == 0) in_force.set_size_bytes(rules.size_bytes);
  if (in_force.requests_per_second() == 0) {
    in_force.set_requests_per_second(rules.requests_per_second);
  }
  if (in_force.cpu_millicores() == 0) in_force.set_cpu_millicores(rules.cpu_millicores);
  if (in_force.read_bytes_per_second() == 0) {
    in_force.set_read_bytes_per_second(rules.read_bytes_per_second);
  }
  if (in_force.written_bytes_per_second() == 0) {
    in_force.set_written_bytes_per_second(rules.written_bytes_per_second);
  }
  return in_force;
}

uint64_t GrownSize(const SplitRules& rules, const CollectionSpread& spread) {
  const double per_store = static_cast<double>(spread.ranges * spread.replicas) /
                           static_cast<double>(std::max<uint64_t>(1, spread.stores));
  const double grown = std::min(static_cast<double>(rules.size_bytes) * per_store,
                                static_cast<double>(rules.size_max_bytes));
  return std::max(rules.size_bytes, static_cast<uint64_t>(grown));
}

uint64_t SizeForRanges(const SplitRules& rules, uint64_t size_bytes, uint64_t ranges) {
  const uint64_t small = rules.small_size_bytes;
  if (small == 0 || small >= size_bytes) return size_bytes;
  const uint64_t count = std::max<uint64_t>(1, ranges);
  return count > size_bytes / small ? size_bytes : std::max<uint64_t>(1, small * count);
}

void SetThresholds(const SplitRules& rules, const type::v1::SplitThresholds& collection,
                   CollectionSpread spread, uint64_t store_ranges, RangeReview* review) {
  const kv::TypeEntry* type = kv::FindType(review->descriptor.collection_type());
  review->thresholds = ThresholdsInForce(rules, collection);
  const bool is_own = collection.size_bytes() != 0;
  const uint64_t factor = is_own || type == nullptr ? 1 : type->split_size_factor;
  const uint64_t base = review->thresholds.size_bytes() * factor;
  const bool grows = !is_own && (type == nullptr || type->keys == kv::TypeEntry::Keys::kPlain);
  const auto threshold = [&] {
    // A store that has just joined holds few ranges, although the database may be large.
    const uint64_t usual = spread.ranges * spread.replicas / std::max<uint64_t>(1, spread.stores);
    const uint64_t small = SizeForRanges(rules, base, std::max(store_ranges, usual));
    return grows && small == base ? GrownSize(rules, spread) : small;
  };
  review->base_threshold_bytes = base;
  review->thresholds.set_size_bytes(threshold());
  if (spread.ranges > 0) --spread.ranges;
  if (store_ranges > 0) --store_ranges;
  review->merged_threshold_bytes = threshold();
}

}  // namespace rasputin::range
