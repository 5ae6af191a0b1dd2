// Writes the rows of a keyspace for one command, and keeps the figures of its state row.
//
// It judges nothing: its caller has decided what changes. Errors stay in rows(), and Finish returns
// them. The class is deterministic and not thread-safe.

#ifndef RASPUTIN_KV_ETCD_KEYSPACE_WRITER_H_
#define RASPUTIN_KV_ETCD_KEYSPACE_WRITER_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "kv/engine/engine.h"
#include "kv/engine/indexed_batch.h"
#include "kv/etcd/keyspace_rows.h"
#include "kv/range_state/range_scope.h"
#include "rasputin/storage/v1/keyspace.pb.h"

namespace rasputin::kv {

class KeyspaceWriter {
 public:
  // The changes of the next revision so far.
  struct OpenRevision {
    std::string part;  // The entries that are in no row yet.
    uint32_t part_changes = 0;
    uint32_t part_number = 0;
    // The state had these figures before the first change.
    uint64_t keys = 0;
    uint64_t bytes = 0;
    uint64_t live_bytes = 0;
  };
  // What the writer of one slice leaves to the next.
  struct Suspended {
    KeyspaceStateRow state;
    OpenRevision open;
  };

  // `scope` and `batch` must outlive the writer. `version` and `unlimited` are the command's.
  KeyspaceWriter(const RangeScope& scope, uint64_t version, bool unlimited, IndexedBatch* batch);
  // [E-19] Writes a slice to `edits`, which rows() does not see. Without `from`, the command begins
  // or begins anew.
  KeyspaceWriter(const RangeScope& scope, uint64_t version, const IndexedBatch& rows,
                 const std::optional<Suspended>& from, EngineBatch* edits);

  const RangeScope& scope() const { return scope_; }
  uint64_t version() const { return version_; }
  // Returns the version of the command that was unfinished when the writer began, or 0.
  uint64_t found_unfinished() const { return found_unfinished_; }
  bool unlimited() const { return unlimited_; }
  KeyspaceRows& rows() { return rows_; }
  KeyspaceStateRow& state() { return state_; }

  // These two add a change to the next revision. `old` is the key at the current one. No key may
  // change twice in a revision [E-3].
  void Put(absl::string_view key, const KeyspaceKeyRow& old, absl::string_view value,
           uint64_t lease);
  void Delete(absl::string_view key, const KeyspaceKeyRow& old);
  // Makes the next revision the current one, if it has changes. Returns whether it has.
  bool EndRevision();

  // Replaces a key of a keyspace that is being loaded, and leaves no history. A `row` that does not
  // live removes the key.
  void Load(absl::string_view key, const KeyspaceKeyRow& row, absl::string_view value);
  // The lease gets the command's version.
  void PutLease(storage::v1::KeyspaceLease lease);
  // The lease keeps the version of its grant.
  void MarkAsEnding(uint64_t id);
  // Removes a lease whose keys have been deleted.
  void EraseLease(uint64_t id);
  void PutRow(std::string engine_key, absl::string_view head, absl::string_view rest = {});
  void Erase(std::string engine_key);
  void EraseAll(KeySpan span);
  // Removes all that the slices of an unfinished command have written of the next revision. That
  // command will never be applied, because it was skipped or lost with a majority.
  void TakeBackUnfinished();

  // Writes the state row if it has changed, and tells the scope's sink. It must come last.
  absl::Status Finish();
  // Takes the place of Finish in all slices but the last.
  Suspended Suspend();

 private:
  // Writes the key row and the value row.
  void PutKey(absl::string_view key, const KeyspaceKeyRow& row, absl::string_view value);
  // Moves the key's attachment and the live figures from `old` to `row`.
  void Account(absl::string_view key, const KeyspaceKeyRow& old, const KeyspaceKeyRow& row);
  void Change(absl::string_view key, const KeyspaceKeyRow& old, KeyspaceKeyRow row,
              absl::string_view value);
  void EndPart(bool goes_on);

  const RangeScope& scope_;
  const uint64_t version_;
  const bool unlimited_;
  // One of these two is set.
  IndexedBatch* const batch_ = nullptr;
  EngineBatch* const edits_ = nullptr;
  KeyspaceRows rows_;
  KeyspaceStateRow state_;
  const std::string state_before_;
  const uint64_t found_unfinished_ = state_.unfinished;
  OpenRevision open_;
  // Engine keys and payloads. The sink hears of them only when the command can no longer fail.
  std::vector<std::pair<std::string, std::string>> unreported_;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ETCD_KEYSPACE_WRITER_H_
