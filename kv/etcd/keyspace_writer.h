// Writes the rows of a keyspace for one command, and keeps the figures of its state row.
//
// It judges nothing: its caller has decided what changes. Errors stay in rows(), and Finish returns
// them. The class is deterministic and not thread-safe.

#ifndef RASPUTIN_KV_ETCD_KEYSPACE_WRITER_H_
#define RASPUTIN_KV_ETCD_KEYSPACE_WRITER_H_

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "kv/engine/indexed_batch.h"
#include "kv/etcd/keyspace_rows.h"
#include "kv/range_state/range_scope.h"
#include "rasputin/storage/v1/keyspace.pb.h"

namespace rasputin::kv {

class KeyspaceWriter {
 public:
  // `scope` and `batch` must outlive the writer. `version` is the command's.
  KeyspaceWriter(const RangeScope& scope, uint64_t version, IndexedBatch* batch);

  const RangeScope& scope() const { return scope_; }
  KeyspaceRows& rows() { return rows_; }
  KeyspaceStateRow& state() { return state_; }

  // These two add a change to the next revision. `old` is the key's newest row. No key may change
  // twice in a revision [E-3].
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
  void Erase(std::string engine_key) { batch_->Delete(std::move(engine_key)); }

  // Writes the state row if it has changed, and tells the scope's sink. It must come last.
  absl::Status Finish();

 private:
  void PutRow(std::string engine_key, absl::string_view head, absl::string_view rest = {});
  // Writes the key row and the value row.
  void PutKey(absl::string_view key, const KeyspaceKeyRow& row, absl::string_view value);
  // Moves the key's attachment and the live figures from `old` to `row`.
  void Account(absl::string_view key, const KeyspaceKeyRow& old, const KeyspaceKeyRow& row);
  void Change(absl::string_view key, const KeyspaceKeyRow& old, KeyspaceKeyRow row,
              absl::string_view value);
  void EndPart(bool goes_on);

  const RangeScope& scope_;
  const uint64_t version_;
  IndexedBatch* const batch_;
  KeyspaceRows rows_;
  KeyspaceStateRow state_;
  const std::string state_before_;
  std::string part_;  // The entries of the next revision that are in no row yet.
  uint32_t part_changes_ = 0;
  uint32_t part_number_ = 0;
  // Engine keys and payloads. The sink hears of them only when the command can no longer fail.
  std::vector<std::pair<std::string, std::string>> unreported_;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ETCD_KEYSPACE_WRITER_H_
