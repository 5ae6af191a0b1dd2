// Applies kDeleteSeries, which deletes series with their cells [C-23].
//
// Cells go through the history, so snapshots still read them and subscribers see them go. An error
// status means an engine failure or damage [H-18]. The functions are deterministic.

#ifndef RASPUTIN_KV_TIMESERIES_SERIES_DELETION_H_
#define RASPUTIN_KV_TIMESERIES_SERIES_DELETION_H_

#include <cstdint>

#include "absl/status/statusor.h"
#include "kv/engine/indexed_batch.h"
#include "kv/range_state/range_scope.h"
#include "kv/timeseries/series_rows.h"
#include "rasputin/storage/v1/timeseries.pb.h"

namespace rasputin::kv {

// A deleted series keeps this last point until then, because its sender may go on.
uint64_t KeptUntilMs(const StreamLastPoint& last_point);

// The series of the command must lie in the range.
absl::StatusOr<storage::v1::DeleteSeriesResult> DeleteSeries(
    const RangeScope& scope, uint64_t version, const storage::v1::DeleteSeriesCommand& command,
    IndexedBatch* batch);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TIMESERIES_SERIES_DELETION_H_
