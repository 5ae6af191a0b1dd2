// Builds the load report that a store sends to the placement controller.
//
// The report has detailed figures only for ranges with traffic. For idle ranges it gives the size
// and the lagging members. The function keeps no state.

#ifndef RASPUTIN_SERVER_FRONT_LOAD_REPORT_H_
#define RASPUTIN_SERVER_FRONT_LOAD_REPORT_H_

#include "rasputin/type/v1/load.pb.h"
#include "server/front/routing/front_options.h"

namespace rasputin::server {

type::v1::StoreLoad ReportLoad(const ClockReading& now, const FrontOptions& options,
                               StorePort* store);
// Returns only the figures of the disk and the sums of requests, which cost the same with any
// number of ranges.
type::v1::StoreLoad ReportTotals(const ClockReading& now, const FrontOptions& options,
                                 StorePort* store);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_LOAD_REPORT_H_
