// Reads a whole session table from an engine, at a cost that follows its rows.
//
// A busy client overwrites its slots so often that each table of level 0 has a version of them. A
// scan steps over all versions, while a get ends at the newest. So the slots of such a client are
// read one by one. The function keeps no state.

#ifndef RASPUTIN_KV_RANGE_STATE_SESSION_READER_H_
#define RASPUTIN_KV_RANGE_STATE_SESSION_READER_H_

#include <cstdint>

#include "absl/status/statusor.h"
#include "kv/engine/engine.h"
#include "kv/range_state/range_rows.h"

namespace rasputin::kv {

// A get costs about as much as so many steps of a scan.
inline constexpr uint64_t kStepsPerSessionGet = 8;

// Returns the same rows as ReadSessions, whatever `steps_per_get` is. `view` must not change.
absl::StatusOr<SessionRows> ReadBusySessions(uint64_t range_id, const Engine& view,
                                             uint64_t steps_per_get = kStepsPerSessionGet);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_RANGE_STATE_SESSION_READER_H_
