// Makes one heat map from the reports of all stores.
//
// The node that is asked calls SampleDirectory in its event loop, and then MergeHeat outside of it.
// README.md describes the whole. The two functions of this file are pure.

#ifndef RASPUTIN_SERVER_FRONT_HEAT_HEAT_MAP_H_
#define RASPUTIN_SERVER_FRONT_HEAT_HEAT_MAP_H_

#include <cstdint>
#include <map>
#include <optional>

#include "absl/status/status.h"
#include "rasputin/admin/v1/inspection.pb.h"
#include "rasputin/heat/v1/heat.pb.h"
#include "server/front/heat/directory_sample.h"

namespace rasputin::server {

// Returns INVALID_ARGUMENT for a span of more than a week or an unknown measure.
absl::Status CheckHeatRequest(const admin::v1::GetHeatMapRequest& request);

// `by_store` has an entry for each store of the cluster, with nullopt if it has not answered. A
// malformed report counts as no answer. `directory` is the result of SampleDirectory.
admin::v1::GetHeatMapResponse MergeHeat(
    const admin::v1::GetHeatMapRequest& request, uint64_t asker_now_ms,
    const std::map<uint64_t, std::optional<heat::v1::HeatReport>>& by_store,
    const DirectorySample& directory);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_HEAT_HEAT_MAP_H_
