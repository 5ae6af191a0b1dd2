// A range's side of the commit protocol: it applies the commands of transactions and serves their
// reads. The bodies are in rasputin/storage/v1/txn.proto, and README.md has the rules.
//
// The functions are deterministic and never wait: after kLocked and kNotClosed nothing has changed.
// An error status is a failure of the engine or damaged data, and stops the replica [H-18]. Not
// thread-safe.

#ifndef RASPUTIN_KV_TXN_TXN_COMMANDS_H_
#define RASPUTIN_KV_TXN_TXN_COMMANDS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "kv/engine/engine.h"
#include "kv/engine/indexed_batch.h"
#include "kv/format/command.h"
#include "kv/format/outcome.h"
#include "kv/locks/lock_table.h"
#include "kv/range_state/range_scope.h"

namespace rasputin::kv {

// Applies kCommit, kPrepare, kCheck, kResolve or kEnd. `scope.locks` may be null except for
// kPrepare. The last three must also be applied if their keys' collection was dropped: only the
// log can say for certain that a lock does not exist.
absl::StatusOr<Outcome> ApplyTxn(const RangeScope& scope, const Command& command,
                                 IndexedBatch* edits);

// [T-118] Puts the keys of a kTxnRead into a read set if it asks for that, and notes the set in
// `request`. The range must not change between this call and the state that TxnRead sees.
void TrackReads(const RangeScope& scope, absl::Cord* request);
// Answers kTxnRead at a leader.
absl::StatusOr<Outcome> TxnRead(const RangeScope& scope, const absl::Cord& request,
                                const Engine& engine);

// Returns the version above which the command's own must lie. It is 0 except for kResolve [T-12].
uint64_t VersionToExceed(Operation operation, const absl::Cord& body);
// Returns true if a kCommit or kPrepare may store a value.
bool AddsData(Operation operation, const absl::Cord& body);

// A user's key or an interval that a request needs to be free of locks.
struct Claim {
  LockKind kind = LockKind::kRead;  // Never kOutcome.
  std::string key;
  std::string end;  // See Lock.
};

// All that a request waits for.
struct Claims {
  std::vector<Claim> claims;
  AttemptId except;  // The locks of this attempt are not in the way.
  // If this is set, only the primary's lock of this request is in the way, and nothing is written.
  std::optional<RequestId> only;

  // Returns a lock for which the request would be answered kLocked at `version`, or null. It
  // sets `blocked` to the claim that has met the lock.
  const Lock* BlockerIn(const LockTable& locks, uint64_t version,
                        const Claim** blocked = nullptr) const;
};

// Returns the claims of kCommit, kTxnRead and of a kPrepare that waits. Other requests have none.
Claims ClaimsOf(Operation operation, const absl::Cord& body, const std::optional<RequestId>& id);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TXN_TXN_COMMANDS_H_
