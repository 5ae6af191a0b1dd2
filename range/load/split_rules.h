// When ranges split: the numbers that flags and collections set, and those that are in force.
//
// Plain values; pure functions. Not responsible for the decision (split_decider.h,
// merge_decider.h).

#ifndef RASPUTIN_RANGE_LOAD_SPLIT_RULES_H_
#define RASPUTIN_RANGE_LOAD_SPLIT_RULES_H_

#include <algorithm>
#include <cstdint>

#include "consensus/core/types.h"
#include "range/load/review.h"
#include "rasputin/type/v1/collection.pb.h"

namespace rasputin::range {

// The defaults are those of the flags of rasputind, except that of `size_max_bytes`.
struct SplitRules {
  // Data of a range, in bytes, and its load; a collection may set its own (SplitThresholds).
  uint64_t size_bytes = 256 << 20;
  // The size threshold grows up to this. It stays fixed unless this exceeds `size_bytes`.
  uint64_t size_max_bytes = 0;
  // A range also splits beyond so many time series, because its upkeep visits each of them.
  uint64_t series = 100'000;
  // A load threshold of 0 is not set. Unless `cpu_millicores` is set, a range also splits where
  // that relieves its store (split_decider.h).
  uint64_t requests_per_second = 0;
  uint64_t cpu_millicores = 0;
  uint64_t read_bytes_per_second = 0;
  uint64_t written_bytes_per_second = 0;
  // A range is worth a split for relief from so many requests, or from so much processor time.
  double busy_requests_per_second = 200;
  double busy_cores = 0.02;
  // A range of a small database splits at so many bytes for each range that there is, so that what
  // little there is can spread. 0, or from `size_bytes` on: small databases are as others.
  uint64_t small_size_bytes = 0;
  // For how long the load must be above a threshold; whole seconds from 2 to 10. A split for
  // relief takes half as long.
  consensus::Duration sustained = std::chrono::seconds(10);
  // From one attempt to split a range to the next.
  consensus::Duration pause = std::chrono::seconds(60);
};

// How large a range may grow before it takes no more data: to so many times its size threshold, or
// what it held when its leader first looked or the threshold was lowered, whichever is more. So a
// threshold that is lowered refuses nobody; what outgrows its splits is held up from there on.
class SizeCap {
 public:
  static constexpr uint64_t kFactor = 2;

  // The range holds `size_bytes`, its threshold is `threshold_bytes`.
  void Follow(uint64_t size_bytes, uint64_t threshold_bytes);
  uint64_t bytes() const { return kFactor * std::max(threshold_bytes_, found_bytes_); }
  // It comes from what the range held.
  bool is_of_size() const { return found_bytes_ > threshold_bytes_; }

 private:
  uint64_t threshold_bytes_ = 0;  // 0: nobody has looked.
  uint64_t found_bytes_ = 0;
};

// Returns what the collection sets, and the rules where that is 0. The size does not yet depend on
// the number of ranges.
type::v1::SplitThresholds ThresholdsInForce(const SplitRules& rules,
                                            const type::v1::SplitThresholds& collection);

// Returns the size threshold of a collection of keys that sets none itself.
uint64_t GrownSize(const SplitRules& rules, const CollectionSpread& spread);

// Returns the lower threshold of a small database, whose stores hold `ranges` ranges of users each.
// With a small size of 16 MiB, one range splits at 16 MiB, two split at 32 MiB, and so on up to
// `size_bytes`, which is the result if the database is not small.
uint64_t SizeForRanges(const SplitRules& rules, uint64_t size_bytes, uint64_t ranges);

// Sets the thresholds of a review from its descriptor. `store_ranges` is the number of ranges of
// users on the leader's store.
void SetThresholds(const SplitRules& rules, const type::v1::SplitThresholds& collection,
                   CollectionSpread spread, uint64_t store_ranges, RangeReview* review);

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_LOAD_SPLIT_RULES_H_
