// See node_stores.h.

#include "server/front/routing/node_stores.h"

#include "api/nodes/node_of_store.h"
#include "range/types/descriptor.h"

namespace rasputin::server {

consensus::StoreId FirstStoreOfNode(const client::Router& router, consensus::StoreId store) {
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

consensus::StoreId HolderOnNode(const client::Router& router,
                                const type::v1::RangeDescriptor& range, consensus::StoreId store) {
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

}  // namespace rasputin::server
