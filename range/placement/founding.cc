// See founding.h.
//
// All voters are added before any is removed, so the range never depends on fewer stores than at
// its start or its end.

#include "range/placement/founding.h"

#include <glog/logging.h>

#include <algorithm>
#include <tuple>

#include "range/placement/demands.h"
#include "range/placement/spread.h"

namespace rasputin::range {
namespace {

using StoreViews = std::vector<const PlacementStore*>;

// Returns the best store for a further voter, or null if no candidate answers.
const PlacementStore* PickFounder(const RangeDescriptor& range, const StoreViews& voters,
                                  const StoreViews& candidates) {
  DomainTable table;
  const auto key_of = [&](const PlacementStore* store) {
    std::vector<Domains> domains = {table.Number(store->labels, store->address)};
    for (const auto* voter : voters) domains.push_back(table.Number(voter->labels, voter->address));
    const bool begun = FindStore(range, store->id) != nullptr;
    const auto strays = std::count_if(voters.begin(), voters.end(), [store](const auto* voter) {
      return voter->number != store->number;
    });
    return std::make_tuple(IsTight(*store), store->state == type::v1::STORE_STATE_DRAINING, !begun,
                           CountCollisions(domains), strays);
  };
  const PlacementStore* best = nullptr;
  for (const PlacementStore* store : candidates) {
    if (store->answers && (best == nullptr || key_of(store) < key_of(best))) best = store;
  }
  return best;
}

}  // namespace

FoundingStep NextFoundingStep(const RangeDescriptor& range, const PlacementCollection& collection,
                              const std::vector<PlacementStore>& stores) {
  using Kind = FoundingStep::Kind;
  CHECK(!IsJoint(range) && collection.replication_factor != 0);
  StoreViews voters;
  StoreViews candidates;
  const PlacementStore* foreign = nullptr;
  for (const PlacementStore& store : stores) {
    const type::v1::ReplicaDescriptor* replica = FindStore(range, store.id);
    if (!HasRequiredLabels(store, collection)) {
      // A silent one goes first, because the others may be needed for a majority until then.
      if (replica != nullptr && (foreign == nullptr || !store.answers)) foreign = &store;
    } else if (replica != nullptr && IsVoter(*replica)) {
      voters.push_back(&store);
    } else if (store.state != type::v1::STORE_STATE_DECOMMISSIONING) {
      candidates.push_back(&store);
    }
  }
  std::erase_if(candidates, [&voters](const PlacementStore* store) {
    return std::any_of(voters.begin(), voters.end(),
                       [store](const auto* voter) { return AreSiblings(*voter, *store); });
  });
  size_t wanted = collection.replication_factor;
  if (const size_t nodes = CountNodes(stores); nodes < wanted) wanted = RoundDownToOdd(nodes);
  wanted = std::min(wanted, voters.size() + CountNodes(candidates));
  if (wanted == 0) return {Kind::kNoStore, {}};
  const size_t answering =
      std::count_if(voters.begin(), voters.end(), [](const auto* one) { return one->answers; });
  const bool has_majority = 2 * answering > voters.size();
  if (voters.size() < wanted || !has_majority) {
    if (const auto* store = PickFounder(range, voters, candidates)) return {Kind::kAdd, store->id};
    // Two voters of three, or four of five, put a write on as many disks as all of them would.
    if (voters.size() / 2 < wanted / 2 || !has_majority) return {Kind::kWait, {}};
  }
  if (foreign != nullptr) return {Kind::kRemove, foreign->id};
  return {};
}

}  // namespace rasputin::range
