// Tracks the stores that share a range with this one. Store leases are exchanged only with them,
// and with two stores of other nodes if it has no such peer [S-13].
//
// The class belongs to the event loop side of the store. It is not thread-safe.

#ifndef RASPUTIN_RANGE_LEASES_LEASE_PEERS_H_
#define RASPUTIN_RANGE_LEASES_LEASE_PEERS_H_

#include <optional>
#include <vector>

#include "range/state/replica_table.h"
#include "range/types/request.h"

namespace rasputin::range {

class LeasePeers {
 public:
  // Arguments passed by pointer must outlive the object.
  explicit LeasePeers(const ReplicaTable* replicas);

  // Recomputes the list from the descriptors. Call it after members or replicas have changed.
  void Update();
  // Names the listed stores of other nodes, in ascending order.
  void SetRemoteStores(std::vector<StoreId> stores);
  const std::vector<StoreId>& stores() const { return stores_; }
  // Returns the sorted list, with those two stores, if it has changed since the last call.
  std::optional<std::vector<StoreId>> TakeIfChanged();
  // Unlike the list, this also counts members whose configuration is logged but not applied.
  bool SharesRangeWith(StoreId store) const;

 private:
  const ReplicaTable* const replicas_;

  std::vector<StoreId> stores_;
  std::vector<StoreId> remote_;
  std::vector<StoreId> with_outside_peers_;
  bool changed_ = false;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_LEASES_LEASE_PEERS_H_
