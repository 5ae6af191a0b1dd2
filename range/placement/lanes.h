// Keeps each range on stores of equal number, where nodes have several.
//
// The first stores of all nodes form one *lane*, the second ones another, and so on. A store whose
// ranges stay in its lane has one peer on each other node, and so sends few and full frames. A node
// with fewer stores serves the lanes with them in turn. If the numbers of stores do not fit
// together like that, there are no lanes. The class reads the model as it is at each call, and
// decides nothing that is needed for safety.

#ifndef RASPUTIN_RANGE_PLACEMENT_LANES_H_
#define RASPUTIN_RANGE_PLACEMENT_LANES_H_

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "range/placement/model.h"
#include "range/placement/range_move.h"

namespace rasputin::range {

class Lanes {
 public:
  using Range = PlacementModel::Range;

  explicit Lanes(const PlacementModel& model);

  // It is 0 if there are no lanes.
  uint32_t count() const { return count_; }

  // Returns how many voters lie outside the range's nearest lane, with `from` replaced by `to`.
  uint32_t CountStrays(const Range& range, uint32_t from = kNoStore, uint32_t to = kNoStore) const;
  // Returns whether balance has lately moved a replica of the range to a sibling.
  bool IsChanging(const Range& range) const;

  // Returns nullopt if the range is in that lane, or may not go there now.
  std::optional<RangeMove> PlanChange(const Range& range, uint32_t lane) const;
  // Returns the change that leaves the stores most even, and of those the shortest.
  std::optional<RangeMove> ChooseFor(const Range& range) const;

 private:
  // Returns the store of the same node that serves the lane, or `store` if the node has none.
  uint32_t SiblingIn(uint32_t store, uint32_t lane) const;

  const PlacementModel& model_;
  std::map<uint32_t, std::vector<uint32_t>> stores_of_node_;  // Those that stay, by their numbers.
  uint32_t count_ = 0;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_PLACEMENT_LANES_H_
