// Finds other stores of a store's node or zone, as far as the router knows them.
//
// A store that the router lacks has no siblings. The functions are pure.

#ifndef RASPUTIN_SERVER_FRONT_ROUTING_NODE_STORES_H_
#define RASPUTIN_SERVER_FRONT_ROUTING_NODE_STORES_H_

#include "api/route/router.h"
#include "consensus/core/types.h"
#include "rasputin/type/v1/range.pb.h"

namespace rasputin::server {

// For a further store, this takes a pass over all stores.
consensus::StoreId FirstStoreOfNode(const api::Router& router, consensus::StoreId store);

// Returns the store that holds the range on the node of `store`, or an id that is not set. During a
// move within the node, a voter wins over a learner, and otherwise `store` over its sibling.
consensus::StoreId HolderOnNode(const api::Router& router, const type::v1::RangeDescriptor& range,
                                consensus::StoreId store);

// Returns a voter that shares the zone of `store` while `leader` does not, or else its region. The
// id is not set if there is none. Different stores choose differently among equals.
consensus::StoreId NearerVoter(const api::Router& router, const type::v1::RangeDescriptor& range,
                               consensus::StoreId store, consensus::StoreId leader);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ROUTING_NODE_STORES_H_
