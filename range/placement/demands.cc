// See demands.h.

#include "range/placement/demands.h"

#include <algorithm>
#include <set>
#include <string>

#include "api/nodes/node_of_store.h"
#include "api/restores/idempotency_name.h"

namespace rasputin::range {

PlacementStore ToPlacementStore(const type::v1::StoreDescriptor& store) {
  PlacementStore view;
  view.id = consensus::StoreId(store.store_id());
  view.labels.insert(store.locality().begin(), store.locality().end());
  view.address = store.peer_address();
  view.node = api::NodeOf(store);
  view.number = api::StoreNumberOf(store);
  view.state = store.state();
  return view;
}

PlacementCollection ToPlacementCollection(const type::v1::Collection& collection) {
  PlacementCollection view;
  view.id = collection.id();
  view.replication_factor = collection.options().replication_factor();
  const auto& labels = collection.options().placement().required_labels();
  view.required_labels.insert(labels.begin(), labels.end());
  const auto& preferred = collection.options().placement().leader_labels();
  view.leader_labels.insert(preferred.begin(), preferred.end());
  // Writes to any collection may depend on these two, so neither may be lost sooner.
  view.is_system = collection.type() == type::v1::COLLECTION_TYPE_CLIENT_LEASES ||
                   collection.name() == api::kIdempotencyCollection;
  return view;
}

// A new node may have the address of a lost one that is still listed. They are one node, too.
bool AreSiblings(const PlacementStore& one, const PlacementStore& other) {
  return one.id != other.id && !one.node.empty() && one.node == other.node;
}

size_t CountNodes(const std::vector<const PlacementStore*>& stores) {
  std::set<std::string> nodes;
  return std::count_if(stores.begin(), stores.end(), [&nodes](const PlacementStore* store) {
    return store->node.empty() || nodes.insert(store->node).second;
  });
}

size_t CountNodes(const std::vector<PlacementStore>& stores) {
  std::vector<const PlacementStore*> all;
  for (const PlacementStore& store : stores) all.push_back(&store);
  return CountNodes(all);
}

bool HasRequiredLabels(const PlacementStore& store, const PlacementCollection& collection) {
  return std::includes(store.labels.begin(), store.labels.end(), collection.required_labels.begin(),
                       collection.required_labels.end());
}

bool IsTight(const PlacementStore& store, uint64_t coming_bytes) {
  return store.capacity_bytes != 0 &&
         store.available_bytes * 20 < store.capacity_bytes + coming_bytes * 20;
}

bool IsPreferredLeader(const PlacementStore& store, const PlacementCollection& collection) {
  const auto& wanted = collection.leader_labels;
  return !wanted.empty() && HasRequiredLabels(store, collection) &&
         std::includes(store.labels.begin(), store.labels.end(), wanted.begin(), wanted.end());
}

uint32_t RoundDownToOdd(size_t count) {
  return static_cast<uint32_t>(count % 2 == 1 || count == 0 ? count : count - 1);
}

uint32_t SystemFactor(const std::vector<PlacementCollection>& collections,
                      const std::vector<PlacementStore>& stores, uint32_t default_factor) {
  uint32_t highest = 0;
  for (const PlacementCollection& collection : collections) {
    highest = std::max(highest, collection.replication_factor);
  }
  std::vector<const PlacementStore*> staying;
  for (const PlacementStore& store : stores) {
    if (store.state != type::v1::STORE_STATE_DECOMMISSIONING) staying.push_back(&store);
  }
  return std::max(default_factor, std::min(highest, RoundDownToOdd(CountNodes(staying))));
}

uint32_t FactorOf(const PlacementCollection& collection, uint32_t default_factor,
                  uint32_t system_factor) {
  if (collection.replication_factor != 0) return collection.replication_factor;
  return collection.is_system ? system_factor : default_factor;
}

bool MayFailAlone(const PlacementCollection& collection, uint32_t default_factor, size_t stores) {
  if (!collection.required_labels.empty()) return stores > 1;
  // Five replicas on four stores are three. A cluster below the default factor is still growing.
  const uint32_t reachable = std::max(default_factor, RoundDownToOdd(stores));
  return std::min(FactorOf(collection, default_factor, default_factor), reachable) < stores;
}

}  // namespace rasputin::range
