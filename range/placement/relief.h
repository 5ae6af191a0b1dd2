// Decides when load may move between stores, and which leadership best relieves a store.
//
// Load that is spread costs more, because writes batch worse. So it stays where it is until its
// store is near its limit and another has room. A store that does not measure its processors is
// balanced without this condition. The functions are pure.

#ifndef RASPUTIN_RANGE_PLACEMENT_RELIEF_H_
#define RASPUTIN_RANGE_PLACEMENT_RELIEF_H_

#include <cstddef>
#include <cstdint>
#include <optional>

#include "range/placement/model.h"

namespace rasputin::range {

struct ReliefMove {
  size_t range = kNoRange;
  uint32_t to = kNoStore;
};

// Returns true if `from` is near its limit and `to` has room.
bool CanRelieve(const PlacementModel& model, uint32_t from, uint32_t to);
// Returns the handover that evens out the load of `from` and a store with room best, going by their
// capacities. Returns nullopt if none would help.
std::optional<ReliefMove> FindRelief(const PlacementModel& model, uint32_t from);

// Returns true for a large, busy range whose leader has only just come near its limit. That
// store may still cut out a hot interval, which a copy of the whole would delay for minutes.
bool AwaitsCut(const PlacementModel& model, const PlacementModel::Range& range);

// These return false for a move towards evenness that would only spread load without need.
bool MayBalanceLeader(const PlacementModel& model, const PlacementModel::Range& range, uint32_t to);
bool MayBalanceReplica(const PlacementModel& model, const PlacementModel::Range& range,
                       uint32_t from, uint32_t to);

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_PLACEMENT_RELIEF_H_
