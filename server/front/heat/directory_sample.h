// The ranges of today, as far as a heat map needs them.
//
// They give idle keys their rows, say how load that several ranges share is divided, and name the
// rows. SampleDirectory reads the router, so it runs in the event loop. The rest runs anywhere.

#ifndef RASPUTIN_SERVER_FRONT_HEAT_DIRECTORY_SAMPLE_H_
#define RASPUTIN_SERVER_FRONT_HEAT_DIRECTORY_SAMPLE_H_

#include <cstdint>
#include <string>
#include <vector>

#include "api/route/router.h"
#include "rasputin/admin/v1/inspection.pb.h"

namespace rasputin::server {

// A range ends at the next one, or with its collection.
struct SampledRange {
  std::string start_key;  // The first 72 bytes of the full key.
  uint64_t range_id = 0;
};
using DirectorySample = std::vector<SampledRange>;

// Returns the ranges that the request asks for in key order, without those of dropped collections.
DirectorySample SampleDirectory(const api::Router& router,
                                const admin::v1::GetHeatMapRequest& request);

// Sets `range_id` and `ranges` in the rows of a map.
void NameRows(const DirectorySample& directory, admin::v1::GetHeatMapResponse* map);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_HEAT_DIRECTORY_SAMPLE_H_
