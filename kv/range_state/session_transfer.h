// Carries whole session tables through splits, merges and rewinds.
//
// The work is idempotent. It bypasses the caches, so the caller clears that of a table that
// changes.

#ifndef RASPUTIN_KV_RANGE_STATE_SESSION_TRANSFER_H_
#define RASPUTIN_KV_RANGE_STATE_SESSION_TRANSFER_H_

#include <cstdint>

#include "absl/status/status.h"
#include "kv/engine/engine.h"
#include "kv/engine/indexed_batch.h"
#include "kv/range_state/slice.h"

namespace rasputin::kv {

// Gives the child of a split its parent's table.
SlicedWork CopySessions(uint64_t parent, uint64_t child);
// Deletes the copies of splits that a crash has interrupted. Call it before anything is applied.
absl::Status DeleteUnownedSessions(const Engine& engine, IndexedBatch* batch);

// Adds the table of range `from` to the table of range `into`, which absorbs it. `version` belongs
// to the merge command and exceeds all versions of both ranges. No request that either range has
// executed can run again; the proof is at the definition. The rows of `from` are kept.
SlicedWork MergeSessions(uint64_t from, uint64_t into, uint64_t version);

// Takes the table's times back to the version, which lies below earlier ones [T-60]. The wrong time
// may have dropped clients early, so unknown ones must have issued their requests later.
SlicedWork RewindSessions(uint64_t range_id, uint64_t version);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_RANGE_STATE_SESSION_TRANSFER_H_
