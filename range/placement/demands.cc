// See demands.h.

#include "range/placement/demands.h"

#include <algorithm>

namespace rasputin::range {

PlacementStore ToPlacementStore(const type::v1::StoreDescriptor& store) {
  PlacementStore view;
  view.id = consensus::StoreId(store.store_id());
  view.labels.insert(store.locality().begin(), store.locality().end());
  view.address = store.peer_address();
  view.state = store.state();
  return view;
}

PlacementCollection ToPlacementCollection(const type::v1::Collection& collection) {
  PlacementCollection view;
  view.id = collection.id();
  view.replication_factor = collection.options().replication_factor();
  const auto& labels = collection.options().placement().required_labels();
  view.required_labels.insert(labels.begin(), labels.end());
  view.is_system = collection.type() == type::v1::COLLECTION_TYPE_CLIENT_LEASES;
  return view;
}

bool HasRequiredLabels(const PlacementStore& store, const PlacementCollection& collection) {
  return std::includes(store.labels.begin(), store.labels.end(), collection.required_labels.begin(),
                       collection.required_labels.end());
}

bool IsTight(const PlacementStore& store) {
  return store.available_bytes * 20 < store.capacity_bytes;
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
  const size_t staying = std::count_if(stores.begin(), stores.end(), [](const auto& store) {
    return store.state != type::v1::STORE_STATE_DECOMMISSIONING;
  });
  return std::max(default_factor, std::min(highest, RoundDownToOdd(staying)));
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
