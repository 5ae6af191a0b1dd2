// Applies the commands that append, pack and trim; see README.md.
//
// Their bodies are in storage/v1/log.proto. They wait while a transaction has locked the head.
// The contract is that of CollectionType::Apply.

#ifndef RASPUTIN_KV_LOG_LOG_COMMANDS_H_
#define RASPUTIN_KV_LOG_LOG_COMMANDS_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "kv/engine/indexed_batch.h"
#include "kv/format/command.h"
#include "kv/format/leader_only_ack.h"
#include "kv/format/outcome.h"
#include "kv/history/row_writer.h"
#include "kv/range_state/range_scope.h"

namespace rasputin::kv {

absl::StatusOr<Outcome> ApplyLogAppend(const RangeScope& scope, const Command& command,
                                       IndexedBatch* edits);
// [C-16] Only a single append without a condition is sure to succeed.
std::optional<LeaderOnlyAck> AckLogAppendLeaderOnly(const RangeScope& scope,
                                                    const Command& command);
// Applies kLogTrim or kLogRemove. Both are idempotent.
absl::StatusOr<Outcome> ApplyLogTrim(const RangeScope& scope, const Command& command,
                                     IndexedBatch* edits);

// Returns the key of the head that the body of any of these commands changes.
std::string HeadKeyOfLogCommand(const absl::Cord& body);

// [T-66] Returns whether `body` is a LogAppendCommand for this head of this range.
bool IsLogAppendTo(const RangeScope& scope, absl::string_view head_key, absl::string_view body);
// Returns how many records such a body has.
int64_t CountLogRecords(absl::string_view body);
// Carries out such a body for a transaction that has committed at `version`.
absl::Status CommitLogAppend(const RangeScope& scope, absl::string_view body, uint64_t version,
                             RowWriter* writer, IndexedBatch* edits);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_LOG_LOG_COMMANDS_H_
