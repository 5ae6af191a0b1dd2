// Chooses the steps that bring the first range of a new collection onto stores of its own.
//
// The range is empty, so a step is cheap and obeys no limit of the planner. Voters beyond the
// replication factor do no harm, and are left to the planner. The function is pure and thread-safe.

#ifndef RASPUTIN_RANGE_PLACEMENT_FOUNDING_H_
#define RASPUTIN_RANGE_PLACEMENT_FOUNDING_H_

#include <cstdint>
#include <vector>

#include "range/placement/snapshot.h"
#include "range/types/descriptor.h"

namespace rasputin::range {

struct FoundingStep {
  enum class Kind : uint8_t {
    kDone = 1,     // The collection may take writes.
    kAdd = 2,      // `store` is to get a voter.
    kRemove = 3,   // `store` is to lose its replica.
    kWait = 4,     // Too few of the stores with the required labels answer.
    kNoStore = 5,  // No store has the required labels.
  };
  Kind kind = Kind::kDone;
  consensus::StoreId store;
};

// The range must not be joint, and the collection must name its replication factor (CHECK). Of
// equally good stores, the first one is taken.
FoundingStep NextFoundingStep(const RangeDescriptor& range, const PlacementCollection& collection,
                              const std::vector<PlacementStore>& stores);

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_PLACEMENT_FOUNDING_H_
