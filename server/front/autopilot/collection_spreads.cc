// See collection_spreads.h.

#include "server/front/autopilot/collection_spreads.h"

#include <algorithm>
#include <string>
#include <vector>

#include "range/placement/demands.h"

namespace rasputin::server {
namespace {

range::CollectionSpread SpreadOf(uint64_t ranges, const range::PlacementCollection& demands,
                                 const std::vector<range::PlacementStore>& stores,
                                 uint32_t default_factor) {
  std::vector<const range::PlacementStore*> fit;
  for (const range::PlacementStore& store : stores) {
    const bool leaves = store.state == type::v1::STORE_STATE_DECOMMISSIONING;
    if (!leaves && range::HasRequiredLabels(store, demands)) fit.push_back(&store);
  }
  if (fit.empty()) return {ranges, 1, 1};
  const uint64_t factor = range::FactorOf(demands, default_factor, default_factor);
  return {ranges, std::min<uint64_t>(factor, range::CountNodes(fit)), fit.size()};
}

}  // namespace

std::map<uint64_t, range::CollectionSpread> FindSpreads(
    const std::map<uint64_t, uint64_t>& range_counts, const api::Router& router,
    uint32_t default_factor) {
  std::map<uint64_t, range::CollectionSpread> spreads;
  std::vector<range::PlacementStore> stores;
  for (const auto& store : router.Stores()) stores.push_back(range::ToPlacementStore(store));
  for (const auto& [id, ranges] : range_counts) {
    if (ranges < 2) continue;
    const std::string* name = router.CollectionName(id);
    const type::v1::Collection* known = name == nullptr ? nullptr : router.FindCollection(*name);
    // The ranges of a collection that is not cached must not fall back to the least threshold.
    const range::PlacementCollection demands =
        known == nullptr ? range::PlacementCollection() : range::ToPlacementCollection(*known);
    spreads[id] = SpreadOf(ranges, demands, stores, default_factor);
  }
  return spreads;
}

}  // namespace rasputin::server
