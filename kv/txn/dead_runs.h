// Finds the long runs of deleted and expired rows that a transaction's intervals would cross.
//
// A job crosses them ahead of the command, which then skips them [H-23]. That changes no row and no
// result. The function keeps no state.

#ifndef RASPUTIN_KV_TXN_DEAD_RUNS_H_
#define RASPUTIN_KV_TXN_DEAD_RUNS_H_

#include <cstdint>

#include "kv/engine/empty_spans.h"
#include "kv/engine/engine.h"
#include "kv/format/command.h"
#include "kv/range_state/range_scope.h"
#include "kv/range_state/slice.h"

namespace rasputin::kv {

// Returns work without phases unless a kCommit or kPrepare would cross more than `rows_max` dead
// rows in a run that is not `known`. While the work runs, the engine must hold exactly the range's
// commands before this one.
SlicedWork CrossDeadRuns(const RangeScope& scope, const Command& command, const Engine& engine,
                         const EmptySpans& known, uint64_t rows_max);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TXN_DEAD_RUNS_H_
