// See lanes.h.

#include "range/placement/lanes.h"

#include <algorithm>
#include <utility>

#include "range/types/descriptor.h"

namespace rasputin::range {

Lanes::Lanes(const PlacementModel& model) : model_(model) {
  const std::vector<PlacementModel::Store>& all = model.stores();
  size_t most = 0;
  for (uint32_t i = 0; i < all.size(); ++i) {
    if (all[i].dead || all[i].leaving) continue;
    std::vector<uint32_t>& stores = stores_of_node_[all[i].node];
    stores.push_back(i);
    most = std::max(most, stores.size());
  }
  for (auto& [node, stores] : stores_of_node_) {
    if (most % stores.size() != 0) return;
    std::stable_sort(stores.begin(), stores.end(), [&all](uint32_t a, uint32_t b) {
      return all[a].view->number < all[b].view->number;
    });
  }
  if (most > 1) count_ = static_cast<uint32_t>(most);
}

uint32_t Lanes::SiblingIn(uint32_t store, uint32_t lane) const {
  const auto node = stores_of_node_.find(model_.stores()[store].node);
  return node == stores_of_node_.end() ? store : node->second[lane % node->second.size()];
}

uint32_t Lanes::CountStrays(const Range& range, uint32_t from, uint32_t to) const {
  uint32_t fewest = count_ == 0 ? 0 : UINT32_MAX;
  for (uint32_t lane = 0; lane < count_ && fewest > 0; ++lane) {
    uint32_t strays = to != kNoStore && SiblingIn(to, lane) != to ? 1 : 0;
    for (const uint32_t voter : range.voters) {
      if (voter != from && SiblingIn(voter, lane) != voter) ++strays;
    }
    fewest = std::min(fewest, strays);
  }
  return fewest;
}

bool Lanes::IsChanging(const Range& range) const {
  return std::any_of(range.voters.begin(), range.voters.end(), [&](uint32_t voter) {
    for (uint32_t lane = 0; lane < count_; ++lane) {
      const uint32_t sibling = SiblingIn(voter, lane);
      if (sibling != voter && model_.stores()[sibling].id == range.left) return true;
    }
    return false;
  });
}

std::optional<RangeMove> Lanes::PlanChange(const Range& range, uint32_t lane) const {
  RangeMove change;
  for (const uint32_t from : range.voters) {
    const uint32_t to = SiblingIn(from, lane);
    if (to == from) continue;
    // With the meta range's leadership goes what is known here of earlier moves.
    if (from == range.leader && range.view->id.value() == kMetaRangeId) return std::nullopt;
    if (!model_.MayBalance(range, from, to)) return std::nullopt;
    // Siblings differ in their labels only while their node restarts with new ones.
    if (model_.stores()[to].domains != model_.stores()[from].domains) return std::nullopt;
    change.steps.push_back({from, to});
    change.gain += model_.HoldGain(range, from, to);
  }
  if (change.steps.empty()) return std::nullopt;
  std::stable_partition(change.steps.begin(), change.steps.end(),
                        [&range](const auto& step) { return step.from != range.leader; });
  return change;
}

std::optional<RangeMove> Lanes::ChooseFor(const Range& range) const {
  const auto key_of = [](const RangeMove& one) { return std::pair(-one.gain, one.steps.size()); };
  std::optional<RangeMove> best;
  for (uint32_t lane = 0; lane < count_; ++lane) {
    std::optional<RangeMove> change = PlanChange(range, lane);
    if (!change.has_value()) continue;
    if (!best.has_value() || key_of(*change) < key_of(*best)) best = std::move(change);
  }
  return best;
}

}  // namespace rasputin::range
