// Applies the commands of time series: kRecord [C-13], kRollUp [C-14] and kDeleteSeries [C-23].
//
// storage/v1/timeseries.proto has their bodies. A malformed command changes nothing. An error
// status means an engine failure or damage [H-18]. The functions are deterministic.

#ifndef RASPUTIN_KV_TIMESERIES_SERIES_COMMANDS_H_
#define RASPUTIN_KV_TIMESERIES_SERIES_COMMANDS_H_

#include <optional>

#include "absl/status/statusor.h"
#include "kv/engine/engine.h"
#include "kv/engine/indexed_batch.h"
#include "kv/format/command.h"
#include "kv/format/leader_only_ack.h"
#include "kv/format/outcome.h"
#include "kv/range_state/range_scope.h"

namespace rasputin::kv {

absl::StatusOr<Outcome> ApplyRecord(const RangeScope& scope, const Command& command,
                                    IndexedBatch* batch);
// Gives no answer if a cell could be refused for its time or as a new series [C-16].
std::optional<LeaderOnlyAck> AckRecordLeaderOnly(const RangeScope& scope, const Command& command,
                                                 const Engine& engine);
absl::StatusOr<Outcome> ApplyRollUp(const RangeScope& scope, const Command& command,
                                    IndexedBatch* batch);
absl::StatusOr<Outcome> ApplyDeleteSeries(const RangeScope& scope, const Command& command,
                                          IndexedBatch* batch);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TIMESERIES_SERIES_COMMANDS_H_
