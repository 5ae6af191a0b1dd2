// Applies a transaction whose keys lie in one range [T-8], and remembers clients' answers [T-17].
//
// The caller has checked that the keys lie in the range and are not locked. An error status stops
// the replica [H-18]. Not thread-safe.

#ifndef RASPUTIN_KV_TXN_COMMIT_H_
#define RASPUTIN_KV_TXN_COMMIT_H_

#include <cstdint>
#include <optional>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "kv/engine/indexed_batch.h"
#include "kv/format/command.h"
#include "kv/format/outcome.h"
#include "kv/history/row_writer.h"
#include "kv/range_state/range_scope.h"
#include "kv/range_state/session_table.h"
#include "rasputin/storage/v1/txn.pb.h"

namespace rasputin::kv {

absl::StatusOr<Outcome> ApplyCommit(const RangeScope& scope, const Command& command,
                                    const storage::v1::Transaction& transaction,
                                    IndexedBatch* edits);

// Returns the remembered answer of a request, or the refusal of its id. After nullopt the request
// is new, and `sessions` may remember its answer as that of a kCommit.
absl::StatusOr<std::optional<Outcome>> FindAnswer(const RequestId& id, uint32_t fingerprint,
                                                  SessionTable* sessions);

inline RequestId RequestIdOf(const type::v1::RequestId& id) {
  return {id.client_id(), id.sequence(), id.acked_below(), id.issued_at_ms()};
}

// Carries out a set, a deletion or an append at a user's key. Other operations do nothing.
// `answer` is the transaction's, for a set that holds it.
absl::Status WriteRow(const RangeScope& scope, absl::string_view key,
                      const storage::v1::TxnOperation& operation, uint64_t version,
                      absl::string_view answer, RowWriter* writer, IndexedBatch* edits);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TXN_COMMIT_H_
