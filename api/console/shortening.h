// Decides what the console leaves out of an answer that is too long.
//
// Each function takes away a share of what an operator needs least, and returns false if it has
// nothing left to take. The caller repeats that until the answer fits. The functions are pure.

#ifndef RASPUTIN_API_CONSOLE_SHORTENING_H_
#define RASPUTIN_API_CONSOLE_SHORTENING_H_

#include "rasputin/admin/v1/admin.pb.h"

namespace rasputin::api {

// The critical problems stay longest.
bool Shorten(admin::v1::ListProblemsResponse* answer);
// The lists of clients, waits and collections go first, and then the slow calls. The busiest
// collections stay longest.
bool Shorten(admin::v1::GetOverviewResponse* answer);
// The oldest columns go, together with their events.
bool Shorten(admin::v1::GetHeatMapResponse* answer);
// The options go first, because the page needs all names.
bool Shorten(admin::v1::ListCollectionsResponse* answer);
// The histograms and decisions go.
bool Shorten(admin::v1::DescribeRangeResponse* answer);
// The last ranges go.
bool Shorten(admin::v1::ListRangesResponse* answer);
// The stores go, and then the quieter ranges.
bool Shorten(admin::v1::ListLoadsResponse* answer);

}  // namespace rasputin::api

#endif  // RASPUTIN_API_CONSOLE_SHORTENING_H_
