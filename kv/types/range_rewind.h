// Takes a range of any collection type back from the future [T-60].
//
// It knows where the payloads of logs and objects name versions and times. The cells of time series
// have the times of their clients, and stay as they are. The function is deterministic.

#ifndef RASPUTIN_KV_TYPES_RANGE_REWIND_H_
#define RASPUTIN_KV_TYPES_RANGE_REWIND_H_

#include <cstdint>

#include "absl/status/status.h"
#include "kv/engine/indexed_batch.h"
#include "kv/range_state/range_scope.h"

namespace rasputin::kv {

// Changes rows, window and sessions as if the floor had been `version` when they were written. That
// must lie below the floor, and the range must have no locks. An error stops the store [H-18].
absl::Status RewindRange(const RangeScope& scope, uint64_t version, IndexedBatch* batch);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TYPES_RANGE_REWIND_H_
