// Applies one step of the deletion of an interval [T-127].
//
// A step deletes the rows up to its version, from its first key on, until it meets a lock, a bound
// or a limit. It crosses deleted entries without a limit, because replicas differ in those. So the
// node chooses keys that a read has crossed with bounded work. A step whose bounds are equal
// deletes nothing, and only has its result remembered. The function is deterministic.

#ifndef RASPUTIN_KV_PAIRS_INTERVAL_STEP_H_
#define RASPUTIN_KV_PAIRS_INTERVAL_STEP_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "kv/engine/indexed_batch.h"
#include "kv/format/command.h"
#include "kv/format/outcome.h"
#include "kv/range_state/range_scope.h"

namespace rasputin::kv {

// A step looks at this many rows at most, and stops once it has reached either number of bytes.
// Outcomes depend on these limits, so they must never change.
inline constexpr uint64_t kStepRowsMax = 4096;
inline constexpr uint64_t kStepKeyBytesMax = 1 << 20;
inline constexpr uint64_t kStepKeptBytesMax = 8 << 20;  // These go to the history.

// The body is a storage.v1.IntervalStep, and the response an IntervalStepResult. The outcome is
// kLocked only if a lock keeps the step from getting past its first key. It is kHistoryGone if the
// version does not belong to the range's history [T-40]. An error status stops the replica [H-18].
absl::StatusOr<Outcome> ApplyIntervalStep(const RangeScope& scope, const Command& command,
                                          IndexedBatch* edits);

// Returns the key at which a step may have to wait, or nullopt if there is none.
std::optional<std::string> FirstKeyOfStep(const absl::Cord& body);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_PAIRS_INTERVAL_STEP_H_
