// Applies the commands of the journal: kJournalAppend [C-52] and kJournalUpkeep [C-53].
//
// storage/v1/journal.proto has their bodies. A malformed command changes nothing. An error status
// means an engine failure or damage [H-18]. The functions are deterministic.

#ifndef RASPUTIN_KV_TIMESERIES_JOURNAL_COMMANDS_H_
#define RASPUTIN_KV_TIMESERIES_JOURNAL_COMMANDS_H_

#include <cstdint>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kv/engine/indexed_batch.h"
#include "kv/format/command.h"
#include "kv/format/outcome.h"
#include "kv/range_state/range_scope.h"
#include "rasputin/storage/v1/journal.pb.h"

namespace rasputin::kv {

// [C-52] Returns whether the range's lanes refuse the batches of this version.
bool IsBypassed(const RangeScope& scope, uint64_t version);
// [C-53] A read at a version before its handover needs a run. So does a snapshot that is being
// taken, and may get any version above that of the present command.
uint64_t JournalHorizon(const RangeScope& scope, uint64_t version);
bool IsGarbage(const storage::v1::JournalRun& run, uint64_t horizon, uint64_t version);

absl::StatusOr<Outcome> ApplyJournalAppend(const RangeScope& scope, const Command& command,
                                           IndexedBatch* batch);
absl::StatusOr<Outcome> ApplyJournalUpkeep(const RangeScope& scope, const Command& command,
                                           IndexedBatch* batch);
bool HasLanes(const RangeScope& scope);
// [C-55] Seals the open runs of a recovered range.
absl::Status SealRuns(const RangeScope& scope, IndexedBatch* batch);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TIMESERIES_JOURNAL_COMMANDS_H_
