// Sums up what the stores remember of their calls, for `top` and the console.
//
// It adds the stores' histograms before it takes quantiles, so those are of the whole cluster. The
// functions are pure.

#ifndef RASPUTIN_SERVER_STATUS_INSPECTION_CALL_FIGURES_H_
#define RASPUTIN_SERVER_STATUS_INSPECTION_CALL_FIGURES_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "rasputin/admin/v1/inspection.pb.h"
#include "server/status/inspection/survey.h"

namespace rasputin::server {

inline constexpr size_t kSlowCallsListedByDefault = 50;

// Adds those of a store's slow calls that the request asks for to its answer, which has its other
// parts already. `newest` has the newest first, and `now_ms` is that store's wall clock.
void ReportSlowCalls(const inspection::v1::InspectRequest& request, int64_t now_ms,
                     std::vector<admin::v1::SlowCall> newest,
                     inspection::v1::InspectResponse* response);
// Lists the newest slow calls of all stores, at most `max`. They have their keys.
void AddSlowCalls(const Survey& survey, size_t max, admin::v1::GetOverviewResponse* overview);
// Sets the slowest calls, and `calls` in each column of which a store has a record.
void AddCallFigures(const Survey& survey, admin::v1::GetHeatMapResponse* map);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_INSPECTION_CALL_FIGURES_H_
