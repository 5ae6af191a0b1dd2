// Applies the commands that append, pack and trim; see README.md.
//
// Their bodies are in storage/v1/log.proto. None of them touches a row that a transaction can lock.
// The contract is that of CollectionType::Apply.

#ifndef RASPUTIN_KV_LOG_LOG_COMMANDS_H_
#define RASPUTIN_KV_LOG_LOG_COMMANDS_H_

#include <optional>

#include "absl/status/statusor.h"
#include "kv/engine/indexed_batch.h"
#include "kv/format/command.h"
#include "kv/format/early_answer.h"
#include "kv/format/outcome.h"
#include "kv/range_state/range_scope.h"

namespace rasputin::kv {

absl::StatusOr<Outcome> ApplyLogAppend(const RangeScope& scope, const Command& command,
                                       IndexedBatch* edits);
// [C-16] Only a single append without a condition is sure to succeed.
std::optional<EarlyAnswer> AnswerLogAppendEarly(const RangeScope& scope, const Command& command);
// Applies kLogTrim or kLogRemove. Both are idempotent.
absl::StatusOr<Outcome> ApplyLogTrim(const RangeScope& scope, const Command& command,
                                     IndexedBatch* edits);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_LOG_LOG_COMMANDS_H_
