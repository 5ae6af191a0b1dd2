// Applies the command kClose, which changes the window [T-6] and deletes garbage [T-7].
//
// The leader sees to `at` and `await_locks` of the command. Applying is deterministic.

#ifndef RASPUTIN_KV_HISTORY_CLOSE_H_
#define RASPUTIN_KV_HISTORY_CLOSE_H_

#include "absl/status/statusor.h"
#include "kv/engine/indexed_batch.h"
#include "kv/format/command.h"
#include "kv/format/outcome.h"
#include "kv/range_state/range_scope.h"

namespace rasputin::kv {

// The body is a storage.v1.CloseCommand, and the response a CloseResult. `scope` must have its
// bounds and a window. An error means an engine failure or damage, and stops the replica [H-18].
absl::StatusOr<Outcome> ApplyClose(const RangeScope& scope, const Command& command,
                                   IndexedBatch* batch);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_HISTORY_CLOSE_H_
