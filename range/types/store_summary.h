// Short summaries of the replicas of a store.
//
// They are plain values. The front end uses them without depending on store.h.

#ifndef RASPUTIN_RANGE_TYPES_STORE_SUMMARY_H_
#define RASPUTIN_RANGE_TYPES_STORE_SUMMARY_H_

#include <cstdint>
#include <vector>

#include "consensus/core/types.h"

namespace rasputin::range {

// A range that the store leads with a valid lease.
struct LedRange {
  consensus::RangeId range;
  uint64_t approximate_bytes = 0;  // This is 0 if the size is unknown.
  // The replicas on these stores need a snapshot to catch up.
  std::vector<consensus::StoreId> lagging;
};

struct ReplicaCounts {
  uint64_t replicas = 0;
  uint64_t serving = 0;  // Counts the replicas that lead with a valid lease.
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TYPES_STORE_SUMMARY_H_
