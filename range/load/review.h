// What the leader of a range knows about it when somebody decides whether it should be split or
// merged.
//
// Plain values. Made by Store::ReviewRanges, read by the front end, which carries out what was
// decided.

#ifndef RASPUTIN_RANGE_LOAD_REVIEW_H_
#define RASPUTIN_RANGE_LOAD_REVIEW_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "rasputin/type/v1/collection.pb.h"
#include "rasputin/type/v1/load.pb.h"
#include "rasputin/type/v1/range.pb.h"

namespace rasputin::range {

using RangeDescriptor = type::v1::RangeDescriptor;

// Whether, where and why a range should be split, as its leader sees it.
struct SplitVerdict {
  bool split = false;
  std::string split_key;  // Full key, legal for the range's collection; set iff `split`.
  // One sentence with figures, without keys. Also set where the range is not split though a
  // threshold is exceeded (hot key, no key that divides the load, the last attempt is too recent).
  std::string reason;
  // No threshold is exceeded: the verdict is about relief for the store. Such a reason without a
  // split does not stand against a merge.
  bool for_relief = false;
  // The range is also split at these keys, which ascend behind `split_key`.
  std::vector<std::string> further_keys{};
};

// Whether a store would gain from giving load to another (range/types/headroom.h).
struct StoreStrain {
  bool near_limit = false;
  bool relievable = false;  // It is near its limit, and another store has room.
  std::string text;         // Says so, or why not, as a clause. Empty: nothing is measured.
  std::vector<uint64_t> relieving_stores{};  // These have that room.
};

// How the ranges of a collection are spread, from which their size threshold follows.
struct CollectionSpread {
  uint64_t ranges = 1;
  uint64_t replicas = 1;  // Each range is meant to have so many.
  uint64_t stores = 1;    // So many may hold them.
};

// The load of all ranges that a store leads. The fields mean the same as those of RangeLoad.
struct LedLoad {
  double requests_per_second = 0;
  double cpu_cores = 0;
  double peak_requests_per_second = 0;
  double peak_cpu_cores = 0;
};

struct RangeReview {
  RangeDescriptor descriptor;
  type::v1::RangeLoad load;
  // These are in force: the collection's, or else those of the flags. The size follows the number
  // of ranges (split_rules.h).
  type::v1::SplitThresholds thresholds;
  // The size threshold with one range fewer, and the one that has not grown. 0 means that it equals
  // the one in force.
  uint64_t merged_threshold_bytes = 0;
  uint64_t base_threshold_bytes = 0;
  LedLoad store_load;
  SplitVerdict split;
  // Since the leader began to measure; only where one range was asked for (Store::DescribeLoad).
  std::vector<type::v1::OperationLoad> operations;
  // Only Store::DescribeLoad gives these. They have full keys, which no permission has judged yet.
  std::vector<type::v1::HotKey> hot_keys;
};

struct ReviewOptions {
  // What collections set, by id; those that set nothing may be missing. Remembered by the store
  // until the next review that begins at the first range.
  std::map<uint64_t, type::v1::SplitThresholds> thresholds;
  // The key is a collection's id, and the threshold of a missing one does not grow. This and the
  // strain are remembered likewise.
  std::map<uint64_t, CollectionSpread> spreads;
  StoreStrain strain;
  // At most so many of those that had something to do are looked at, from where the last review
  // ended.
  size_t ranges_max = SIZE_MAX;
  // At the end of them, so many of the ranges that had nothing to do are reviewed as well, in turn.
  size_t quiet_max = 32;
  // Verdicts to split that the caller carries out now. Beyond them a range is told to wait, which
  // counts as no attempt; a key is searched only where it is beyond its cap.
  size_t splits_max = SIZE_MAX;
  // False: nobody splits ranges by itself. Then nobody is refused data because of their size.
  bool refuse_growth = true;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_LOAD_REVIEW_H_
