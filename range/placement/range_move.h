// A move of several replicas of one range, which the planner takes one after the other.
//
// This is a plain value.

#ifndef RASPUTIN_RANGE_PLACEMENT_RANGE_MOVE_H_
#define RASPUTIN_RANGE_PLACEMENT_RANGE_MOVE_H_

#include <cstdint>
#include <vector>

namespace rasputin::range {

struct RangeMove {
  // The stores are positions in PlacementModel::stores().
  struct Step {
    uint32_t from;
    uint32_t to;
  };

  std::vector<Step> steps;  // There is at least one, and that of the leader comes last.
  double gain = 0;          // All steps together lower the cost of unevenness by this much.
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_PLACEMENT_RANGE_MOVE_H_
