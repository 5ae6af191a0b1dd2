// Reads and writes lock rows and outcome rows, and keeps a LockTable equal to them.
//
// README.md gives the bytes. The functions do not decide who may lock what (kv/txn). Keys are full
// keys. An error is a failure of the engine or DATA_LOSS, and stops the replica. Not thread-safe.

#ifndef RASPUTIN_KV_LOCKS_LOCK_ROWS_H_
#define RASPUTIN_KV_LOCKS_LOCK_ROWS_H_

#include <cstdint>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "kv/engine/indexed_batch.h"
#include "kv/locks/lock_table.h"

namespace rasputin::storage::v1 {
class TxnAttempt;
class TxnLock;
}  // namespace rasputin::storage::v1

namespace rasputin::kv {

// Builds the table of the range [start_key, end_key), including pending edits. An empty `end_key`
// is unbounded. Returns null if the range has no such rows.
absl::StatusOr<std::unique_ptr<LockTable>> LoadLocks(absl::string_view start_key,
                                                     absl::string_view end_key,
                                                     const IndexedBatch& batch);
// Cuts the interval locks that span `split_key` in two, and removes the child's rows from `locks`.
// The child gets its table from LoadLocks.
absl::Status SplitLocks(absl::string_view split_key, LockTable* locks, IndexedBatch* batch);

AttemptId IdOf(const storage::v1::TxnAttempt& attempt);
std::string LockRowKey(absl::string_view key, const AttemptId& attempt, uint32_t participant);
absl::Status DecodeLock(absl::string_view row, storage::v1::TxnLock* lock);
// Returns false if there is no such row.
absl::StatusOr<bool> ReadLock(absl::string_view row_key, const IndexedBatch& batch,
                              storage::v1::TxnLock* lock);
// Reads a row that the table has listed.
absl::Status ReadListedLock(const Lock& listed, const IndexedBatch& batch,
                            storage::v1::TxnLock* lock);
// Writes a row that is not in the table, and adds it there.
void WriteLock(std::string row_key, const storage::v1::TxnLock& lock, LockTable* locks,
               IndexedBatch* batch);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_LOCKS_LOCK_ROWS_H_
