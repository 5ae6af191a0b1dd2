// See lock_rows.h.

#include "kv/locks/lock_rows.h"

#include <glog/logging.h>

#include <optional>
#include <utility>

#include "kv/engine/transient_space.h"
#include "kv/format/key.h"
#include "rasputin/storage/v1/txn.pb.h"

namespace rasputin::kv {
namespace {

using storage::v1::TxnLock;

static_assert(kLockSpace == kTransientSpace);

constexpr char kLockFormat = 1;
constexpr size_t kCollectionIdBytes = 8;
// A row's key ends with the client id and the sequence of its vote.
constexpr size_t kVoteIdBytes = 16;

absl::Status DamagedLock() {
  return absl::DataLossError(
      "a lock row is missing or has another format than 1: this program is older, or the data is "
      "damaged");
}

// The rows of `key` and of all higher keys sort after the result.
std::string PrefixOf(absl::string_view key) {
  std::string prefix;
  prefix.reserve(key.size() + 3 + kVoteIdBytes);
  prefix.push_back(kLockSpace);
  prefix.append(key.data(), kCollectionIdBytes);
  AppendEscaped(key.substr(kCollectionIdBytes), &prefix);
  return prefix;
}

LockKind KindOf(const TxnLock& row) {
  if (row.committed_at() != 0) return LockKind::kOutcome;
  if (!row.end().empty()) return LockKind::kInterval;
  return row.exclusive() ? LockKind::kWrite : LockKind::kRead;
}

// Returns false if the key is malformed.
bool AddToTable(absl::string_view row_key, const TxnLock& row, LockTable* locks) {
  Lock lock;
  absl::string_view rest = absl::ClippedSubstr(row_key, 1 + kCollectionIdBytes);
  if (!ConsumeEscaped(&rest, &lock.key) || rest.size() != kVoteIdBytes) return false;
  lock.kind = KindOf(row);
  lock.attempt = IdOf(row.attempt());
  lock.rank = row.attempt().rank();
  lock.version = row.vote().version();
  lock.expires = row.vote().expires();
  lock.end = std::string(absl::ClippedSubstr(row.end(), kCollectionIdBytes));
  lock.row_key = std::string(row_key);
  const auto& request = row.has_request_id() ? row.request_id() : row.outline().request_id();
  lock.request_client_id = request.client_id();
  lock.request_sequence = request.sequence();
  locks->Add(std::move(lock));
  return true;
}

std::string EncodeLock(const TxnLock& lock) {
  std::string row(1, kLockFormat);
  CHECK(lock.AppendToString(&row));
  return row;
}

}  // namespace

AttemptId IdOf(const storage::v1::TxnAttempt& attempt) {
  return {attempt.client_id(), attempt.first_sequence()};
}

std::string LockRowKey(absl::string_view key, const AttemptId& attempt, uint32_t participant) {
  std::string row_key = PrefixOf(key);
  AppendFixed64(attempt.client_id, &row_key);
  AppendFixed64(attempt.first_sequence + participant, &row_key);
  return row_key;
}

absl::Status DecodeLock(absl::string_view row, TxnLock* lock) {
  const bool ok = !row.empty() && row[0] == kLockFormat &&
                  lock->ParseFromArray(row.data() + 1, static_cast<int>(row.size() - 1));
  return ok ? absl::OkStatus() : DamagedLock();
}

absl::StatusOr<bool> ReadLock(absl::string_view row_key, const IndexedBatch& batch, TxnLock* lock) {
  const absl::StatusOr<std::optional<std::string>> row = batch.Get(row_key);
  if (!row.ok()) return row.status();
  if (!row->has_value()) return false;
  if (absl::Status status = DecodeLock(**row, lock); !status.ok()) return status;
  return true;
}

absl::Status ReadListedLock(const Lock& listed, const IndexedBatch& batch, TxnLock* lock) {
  const absl::StatusOr<bool> found = ReadLock(listed.row_key, batch, lock);
  return !found.ok() || *found ? found.status() : DamagedLock();
}

void WriteLock(std::string row_key, const TxnLock& lock, LockTable* locks, IndexedBatch* batch) {
  CHECK(AddToTable(row_key, lock, locks));
  batch->Put(std::move(row_key), EncodeLock(lock));
}

absl::StatusOr<std::unique_ptr<LockTable>> LoadLocks(absl::string_view start_key,
                                                     absl::string_view end_key,
                                                     const IndexedBatch& batch) {
  std::unique_ptr<LockTable> locks;
  bool intact = true;
  const absl::Status status = batch.ForEachWhile(
      PrefixOf(start_key), end_key.empty() ? std::string(1, kLockSpace + 1) : PrefixOf(end_key),
      [&](absl::string_view row_key, absl::string_view value) {
        if (locks == nullptr) locks = std::make_unique<LockTable>();
        TxnLock row;
        intact = DecodeLock(value, &row).ok() && AddToTable(row_key, row, locks.get());
        return intact;
      });
  if (!status.ok()) return status;
  if (!intact) return DamagedLock();
  return locks;
}

absl::Status SplitLocks(absl::string_view split_key, LockTable* locks, IndexedBatch* batch) {
  const std::string child_begins = PrefixOf(split_key);
  LockTable before;
  before.Merge(locks);
  for (const auto& [attempt, rows] : before.attempts()) {
    for (const Lock& lock : rows) {
      if (lock.row_key >= child_begins) continue;
      TxnLock row;
      if (lock.kind == LockKind::kInterval) {
        if (absl::Status status = ReadListedLock(lock, *batch, &row); !status.ok()) return status;
      }
      if (row.end() <= split_key) {
        locks->Add(lock);
        continue;
      }
      const std::string vote_id = lock.row_key.substr(lock.row_key.size() - kVoteIdBytes);
      batch->Put(child_begins + vote_id, EncodeLock(row));
      row.set_end(std::string(split_key));
      WriteLock(lock.row_key, row, locks, batch);
    }
  }
  return absl::OkStatus();
}

}  // namespace rasputin::kv
