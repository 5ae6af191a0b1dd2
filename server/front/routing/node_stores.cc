// See node_stores.h.

#include "server/front/routing/node_stores.h"

#include <algorithm>

#include "api/nodes/distance.h"
#include "api/nodes/node_of_store.h"
#include "range/types/descriptor.h"

namespace rasputin::server {

consensus::StoreId FirstStoreOfNode(const api::Router& router, consensus::StoreId store) {
  const type::v1::StoreDescriptor* const own = router.FindStore(store.value());
  if (own == nullptr || api::StoreNumberOf(*own) == 1) return store;
  // The ids ascend, so a store wins over the one that it has replaced.
  for (const type::v1::StoreDescriptor& other : router.Stores()) {
    if (api::StoreNumberOf(other) == 1 && api::AreSiblings(*own, other)) {
      store = consensus::StoreId(other.store_id());
    }
  }
  return store;
}

consensus::StoreId HolderOnNode(const api::Router& router, const type::v1::RangeDescriptor& range,
                                consensus::StoreId store) {
  const type::v1::ReplicaDescriptor* best = range::FindStore(range, store);
  if (best != nullptr && range::IsVoter(*best)) return store;
  const type::v1::StoreDescriptor* const own = router.FindStore(store.value());
  for (const type::v1::ReplicaDescriptor& replica : range.replicas()) {
    const type::v1::StoreDescriptor* const other = router.FindStore(replica.store_id());
    // With the same number, one of the two has replaced the other.
    const bool is_beside = own != nullptr && other != nullptr && api::AreSiblings(*own, *other) &&
                           api::StoreNumberOf(*own) != api::StoreNumberOf(*other);
    if (is_beside && (best == nullptr || range::IsVoter(replica))) best = &replica;
  }
  return consensus::StoreId(best == nullptr ? 0 : best->store_id());
}

consensus::StoreId NearerVoter(const api::Router& router, const type::v1::RangeDescriptor& range,
                               consensus::StoreId store, consensus::StoreId leader) {
  const type::v1::StoreDescriptor* const own = router.FindStore(store.value());
  if (own == nullptr) return {};
  const auto distance_to = [&](uint64_t id) {
    const type::v1::StoreDescriptor* const other = router.FindStore(id);
    return other == nullptr ? api::Distance::kOtherRegion : api::DistanceBetween(*own, *other);
  };
  // Without a known leader, any voter that is nearer than another one will do.
  api::Distance least = leader.IsSet() ? distance_to(leader.value()) : api::Distance::kSameZone;
  if (!leader.IsSet()) {
    for (const auto& one : range.replicas()) least = std::max(least, distance_to(one.store_id()));
  }
  consensus::StoreId nearest;
  for (int i = 0; i < range.replicas_size(); ++i) {
    const auto& one = range.replicas(static_cast<int>((store.value() + i) % range.replicas_size()));
    const api::Distance distance = distance_to(one.store_id());
    if (!range::IsVoter(one) || distance >= least) continue;
    least = distance;
    nearest = consensus::StoreId(one.store_id());
  }
  return nearest;
}

}  // namespace rasputin::server
