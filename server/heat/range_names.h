// Connects a heat map with the ranges of today.
//
// Both functions read the router, so they run in the shard. Each visits all ranges once.

#ifndef RASPUTIN_SERVER_HEAT_RANGE_NAMES_H_
#define RASPUTIN_SERVER_HEAT_RANGE_NAMES_H_

#include <cstdint>
#include <string>
#include <vector>

#include "client/route/router.h"
#include "rasputin/admin/v1/inspection.pb.h"

namespace rasputin::server {

// Neighbouring ranges of one collection. They end at the next run, or with the collection.
struct RangeRun {
  std::string start_key;  // The first 72 bytes of the full key.
  uint32_t ranges = 0;
};
using DirectorySample = std::vector<RangeRun>;

// Returns the ranges that the request asks for in key order, without those of dropped collections.
// There are at most 512 runs, and one more for each collection.
DirectorySample SampleDirectory(const client::Router& router,
                                const admin::v1::GetHeatMapRequest& request);

// Sets `range_id` and `ranges` in the rows of a result of MergeHeat.
void NameRanges(const client::Router& router, admin::v1::GetHeatMapResponse* map);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_HEAT_RANGE_NAMES_H_
