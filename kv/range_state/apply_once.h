// Runs a command at most once for its RequestId [H-17], and words the session table's refusals.
//
// The functions are deterministic. An error status means an engine failure or damage [H-18].

#ifndef RASPUTIN_KV_RANGE_STATE_APPLY_ONCE_H_
#define RASPUTIN_KV_RANGE_STATE_APPLY_ONCE_H_

#include <cstdint>
#include <optional>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "kv/engine/indexed_batch.h"
#include "kv/format/command.h"
#include "kv/format/outcome.h"
#include "kv/range_state/range_scope.h"
#include "kv/range_state/session_table.h"

namespace rasputin::kv {

// Calls `execute` unless the request is a repeat, which gets the first response, or is refused.
// Without an id it always calls it. Only kOk is remembered, so a failed condition must be a
// response and not a refusal. Responses should be small. `version` is the command's.
// See SessionTable::Lookup for `fingerprint`.
absl::StatusOr<Outcome> ApplyOnce(const RangeScope& scope, uint64_t version, Operation operation,
                                  const std::optional<RequestId>& id, IndexedBatch* batch,
                                  absl::FunctionRef<absl::StatusOr<Outcome>()> execute,
                                  uint32_t fingerprint = 0);
inline absl::StatusOr<Outcome> ApplyOnce(const RangeScope& scope, const Command& command,
                                         IndexedBatch* batch,
                                         absl::FunctionRef<absl::StatusOr<Outcome>()> execute,
                                         uint32_t fingerprint = 0) {
  return ApplyOnce(scope, command.version, command.operation, command.session, batch, execute,
                   fingerprint);
}

// These are the two steps before `execute`, for a command with several operations. Each returns
// the answer, or nullopt if the request goes on.
absl::StatusOr<std::optional<Outcome>> AdmitSession(const RequestId& id, uint64_t version,
                                                    SessionTable* sessions);
absl::StatusOr<std::optional<Outcome>> AnswerRepeat(uint64_t sequence, Operation operation,
                                                    SessionTable* sessions,
                                                    uint32_t fingerprint = 0);

// [H-26] Returns the refusal of a request whose id was used for another one.
Outcome RefuseReusedId();

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_RANGE_STATE_APPLY_ONCE_H_
