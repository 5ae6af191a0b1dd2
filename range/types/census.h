// What a store knows about the health of its replicas, gathered in one pass.
//
// These are plain values that were true when they were asked for. server/status/inspection finds
// the problems of the cluster in them.

#ifndef RASPUTIN_RANGE_TYPES_CENSUS_H_
#define RASPUTIN_RANGE_TYPES_CENSUS_H_

#include <cstdint>
#include <map>
#include <vector>

#include "range/types/halt.h"
#include "rasputin/type/v1/range.pb.h"

namespace rasputin::range {

struct Census {
  struct Collection {
    uint64_t ranges = 0;
    uint64_t size_bytes = 0;
    uint64_t unsized_ranges = 0;  // These are missing from `size_bytes`.
  };
  // A member that needs a snapshot, grants no lease, or cannot write and has fallen behind.
  struct Lagging {
    uint64_t range_id = 0;
    uint64_t store_id = 0;
  };
  struct LockQueue {
    uint64_t range_id = 0;
    uint64_t collection_id = 0;
    uint64_t requests = 0;
  };

  // Both lists ascend. The store leads the first ranges with a valid lease.
  std::vector<uint64_t> led_range_ids;
  std::vector<uint64_t> other_range_ids;
  // These four cover the ranges that the store leads. The pointers last until its next turn.
  std::vector<const type::v1::RangeDescriptor*> led_ranges;
  std::map<uint64_t, Collection> collections;
  std::vector<Lagging> lagging;
  std::vector<LockQueue> lock_queues;
  // These count the large values that wait for a repair, and those that no member has [C-6].
  uint64_t damaged_values = 0;
  uint64_t lost_values = 0;
  std::vector<Halt> halts;
  // These cover the led ranges that have several voters; see admin.v1.ComparisonSummary.
  std::vector<uint64_t> disputed_range_ids;
  uint64_t compared_ranges = 0;
  uint64_t uncompared_ranges = 0;
  uint64_t comparison_age_ms = 0;
  // The floors of these replicas are too far ahead [T-2], and by up to this much.
  std::vector<uint64_t> ahead_range_ids;
  uint64_t ahead_ms = 0;
  int64_t unconfirmed_jump_ms = 0;  // See VersionClock::UnconfirmedJumpUs.
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TYPES_CENSUS_H_
