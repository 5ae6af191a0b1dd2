// Reads one page of the points, cells or series of a range, with bounded work.
//
// storage/v1/timeseries.proto has the request and the response. A page of points ends only where no
// roll-up can carry a value across [C-14]. An error status means an engine failure or damage
// [H-18].

#ifndef RASPUTIN_KV_TIMESERIES_SERIES_PAGE_H_
#define RASPUTIN_KV_TIMESERIES_SERIES_PAGE_H_

#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "kv/engine/engine.h"
#include "kv/format/outcome.h"
#include "kv/range_state/range_scope.h"

namespace rasputin::kv {

absl::StatusOr<Outcome> ReadSeriesPage(const RangeScope& scope, const absl::Cord& body,
                                       const Engine& engine);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TIMESERIES_SERIES_PAGE_H_
