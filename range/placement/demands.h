// What a collection demands of its replicas: how many there are, and which stores may hold them.
//
// The planner, the creation of collections and the inspection share these rules. The functions are
// pure and thread-safe.

#ifndef RASPUTIN_RANGE_PLACEMENT_DEMANDS_H_
#define RASPUTIN_RANGE_PLACEMENT_DEMANDS_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "range/placement/snapshot.h"
#include "rasputin/type/v1/collection.pb.h"
#include "rasputin/type/v1/range.pb.h"

namespace rasputin::range {

// The store counts as answering, and its disk as unknown.
PlacementStore ToPlacementStore(const type::v1::StoreDescriptor& store);
PlacementCollection ToPlacementCollection(const type::v1::Collection& collection);

// Returns true for two stores of one node, which may not both hold a voter of a range.
bool AreSiblings(const PlacementStore& one, const PlacementStore& other);
size_t CountNodes(const std::vector<const PlacementStore*>& stores);
size_t CountNodes(const std::vector<PlacementStore>& stores);

bool HasRequiredLabels(const PlacementStore& store, const PlacementCollection& collection);
// Returns false for all stores if the collection has no preference.
bool IsPreferredLeader(const PlacementStore& store, const PlacementCollection& collection);
// Returns whether less than a twentieth of the store's disk is free, once `coming_bytes` are
// written.
bool IsTight(const PlacementStore& store, uint64_t coming_bytes = 0);
// An even number of voters costs a copy and survives no more losses. 0 stays 0.
uint32_t RoundDownToOdd(size_t count);

// Returns the replication factor of the meta range and of the client leases. It exceeds
// `default_factor` only as far as there are nodes.
uint32_t SystemFactor(const std::vector<PlacementCollection>& collections,
                      const std::vector<PlacementStore>& stores, uint32_t default_factor);
uint32_t FactorOf(const PlacementCollection& collection, uint32_t default_factor,
                  uint32_t system_factor);

// Returns whether the collection may be down while the meta range serves, because it is not
// on every store. It must then not hold the end of the key space.
bool MayFailAlone(const PlacementCollection& collection, uint32_t default_factor, size_t stores);

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_PLACEMENT_DEMANDS_H_
