// Takes a range of any collection type back from the future [T-60].
//
// It knows where the payloads of logs and objects name versions and times. The cells of time series
// have the times of their clients, and stay as they are. The function is deterministic.

#ifndef RASPUTIN_KV_TYPES_RANGE_REWIND_H_
#define RASPUTIN_KV_TYPES_RANGE_REWIND_H_

#include <cstdint>

#include "kv/range_state/range_scope.h"
#include "kv/range_state/slice.h"

namespace rasputin::kv {

// Changes rows and sessions as if the floor had been `version` when they were written. That must
// lie below the floor, and the range must have no locks. RewindWindow must follow.
SlicedWork RewindRange(const RangeScope& scope, uint64_t version);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TYPES_RANGE_REWIND_H_
