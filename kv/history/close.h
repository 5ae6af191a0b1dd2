// Applies the command kClose, which changes the window [T-6] and deletes garbage [T-7].
//
// The leader sees to `at` and `await_locks` of the command. Applying is deterministic.

#ifndef RASPUTIN_KV_HISTORY_CLOSE_H_
#define RASPUTIN_KV_HISTORY_CLOSE_H_

#include <cstdint>

#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "kv/engine/indexed_batch.h"
#include "kv/format/command.h"
#include "kv/format/outcome.h"
#include "kv/range_state/range_scope.h"

namespace rasputin::kv {

// The body is a storage.v1.CloseCommand, and the response a CloseResult. `scope` must have its
// bounds and a window. An error means an engine failure or damage, and stops the replica [H-18].
absl::StatusOr<Outcome> ApplyClose(const RangeScope& scope, const Command& command,
                                   IndexedBatch* batch);

// [T-62] Returns the body of a close that ends the released holds, or nothing if it would end none
// at the version `clock`.
absl::Cord CloseForReleasedHolds(const RangeScope& scope, uint64_t clock);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_HISTORY_CLOSE_H_
