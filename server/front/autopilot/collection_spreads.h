// Finds how the ranges of each collection are spread over the stores.
//
// The result depends only on the directory, and not on where replicas lie or which stores answer at
// the moment. So all leaders come to the same size threshold, and no move or outage changes it. The
// function is pure.

#ifndef RASPUTIN_SERVER_FRONT_AUTOPILOT_COLLECTION_SPREADS_H_
#define RASPUTIN_SERVER_FRONT_AUTOPILOT_COLLECTION_SPREADS_H_

#include <cstdint>
#include <map>

#include "api/route/router.h"
#include "range/load/review.h"

namespace rasputin::server {

// The keys of both maps are the ids of collections. The result leaves out those with one range.
// `default_factor` is the replication factor of a collection that sets none.
std::map<uint64_t, range::CollectionSpread> FindSpreads(
    const std::map<uint64_t, uint64_t>& range_counts, const api::Router& router,
    uint32_t default_factor);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_AUTOPILOT_COLLECTION_SPREADS_H_
