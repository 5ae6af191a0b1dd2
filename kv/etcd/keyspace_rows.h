// Encodes and reads the rows of a keyspace. README.md gives the bytes [E-1].
//
// A reader keeps its first error, and then behaves as if rows were missing. Its user must ask
// status() before any result counts. An error means an engine failure or damage [H-18], or a read
// that NoWait has refused. The class is not thread-safe.

#ifndef RASPUTIN_KV_ETCD_KEYSPACE_ROWS_H_
#define RASPUTIN_KV_ETCD_KEYSPACE_ROWS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "kv/engine/engine.h"
#include "kv/engine/indexed_batch.h"
#include "kv/range_state/range_scope.h"
#include "rasputin/storage/v1/keyspace.pb.h"

namespace rasputin::kv {

// The position of a changes row begins with this byte, and all others begin with 00.
inline constexpr char kChangesPosition = 1;

struct KeyspaceStateRow {
  storage::v1::KeyspaceState Describe(uint64_t term) const;
  std::string Encode() const;  // Returns the payload.
  // Returns what etcd compares revisions with. It is -1 before the first compaction.
  int64_t CompactedAsSigned() const {
    return has_compacted == 0 ? -1 : static_cast<int64_t>(compacted);
  }
  // [E-16] Goes on at a revision below which nothing can be read.
  void JumpTo(uint64_t to) {
    revision = compacted = swept = to;
    has_compacted = 1;
  }
  // [E-20] Lets the term that clients see be at least `unix_ms`, while the range has `term`.
  void RaiseTerm(uint64_t unix_ms, uint64_t term) {
    if (unix_ms > term + term_base) term_base = unix_ms - term;
  }

  uint64_t revision = 1;
  uint64_t compacted = 0;
  uint64_t swept = 0;
  uint64_t keys = 0;
  uint64_t bytes = 0;
  uint64_t live_bytes = 0;
  uint64_t leases = 0;
  uint64_t loading = 0;        // This is 0 or 1.
  uint64_t has_compacted = 0;  // This is 0 or 1, because a compaction at 0 succeeds once.
  // No changes row lies below this revision. It lags behind `swept` after a jump.
  uint64_t sweep_from = 0;

  // The payload leaves out those of the following numbers that are zeros at its end.
  uint64_t term_base = 0;  // [E-20] Clients are shown this much more than the range's term.
  // [E-19] The command with this version is being applied in slices, unless this is 0. Rows of the
  // next revision may then exist, and the figures above do not count them.
  uint64_t unfinished = 0;
  // A sweep has yet to remove the values that `sweep_from` replaced, from this part of it on.
  uint64_t unswept_part = 0;
  uint64_t users_revision = 0;
  uint64_t authenticates = 0;  // This is 0 or 1.
  // During a load, these name the loader that began it last, and its last step.
  uint64_t loader = 0;
  uint64_t load_sequence = 0;
};

// What a change has made of a key, without the value. A key without a row has the defaults.
struct KeyspaceKeyRow {
  bool lives() const { return count != 0; }
  std::string Encode() const;  // Returns the payload of the key row.
  // Returns the beginning of the payload of the value row. The value follows it.
  std::string EncodeValueHead() const;

  uint64_t count = 0;  // This is etcd's `version`. It is 0 if the key was deleted.
  uint64_t create = 0;
  uint64_t lease = 0;
  uint64_t mod = 0;
  uint64_t value_bytes = 0;
  // The `mod` of the key row that this one has replaced, or 0. Value rows do not have it.
  uint64_t before = 0;
};

// One entry of a changes row.
struct KeyspaceChange {
  void AppendTo(std::string* entries) const;

  absl::string_view key;
  uint64_t count = 0;     // See KeyspaceKeyRow.
  uint64_t replaced = 0;  // The revision of the value that the change ends, or 0.
  uint64_t replaced_bytes = 0;
};

// The payload of a changes row is one byte, which says whether another part follows, and entries.
struct KeyspacePart {
  static char EncodeFlag(bool goes_on, bool is_unlimited) {
    return static_cast<char>(!goes_on ? 0 : is_unlimited ? 2 : 1);
  }
  // The keys point into `payload`. Returns nullopt if it is malformed.
  static std::optional<KeyspacePart> Decode(absl::string_view payload);

  bool goes_on = false;
  bool is_unlimited = false;  // It goes on, and an unlimited command has written it [E-19].
  std::vector<KeyspaceChange> changes;
};

// Returns the user key of the state row.
std::string KeyspaceStateKey();
// Returns the revision in the user key or the engine key of a changes row.
uint64_t RevisionOfChangesKey(absl::string_view key);
// Returns an mvccpb.KeyValue.
std::string EncodeKeyValue(absl::string_view key, const KeyspaceKeyRow& row,
                           absl::string_view value);
absl::Status DamagedKeyspaceRow();

class KeyspaceRows {
 public:
  // `batch` must outlive the object. A read passes an empty one.
  KeyspaceRows(const RangeScope& scope, const IndexedBatch& batch)
      : collection_id_(scope.collection_id), batch_(batch) {}

  const absl::Status& status() const { return status_; }
  bool ok() const { return status_.ok(); }
  void Fail(const absl::Status& status) { status_.Update(status); }

  // Returns the engine key at which the item begins whose name is `kind` and `name`.
  std::string ItemStart(char kind, absl::string_view name) const;
  // These return engine keys.
  std::string StateKey() const;
  std::string KeyRowKey(absl::string_view key) const;
  std::string ValueKey(absl::string_view key, uint64_t revision) const;
  std::string ChangesKey(uint64_t revision, uint32_t part) const;
  std::string LeaseKey(uint64_t id) const;
  std::string AttachedKey(uint64_t id, absl::string_view key) const;
  // These return spans of engine keys. An empty `end` lies above all keys.
  KeySpan KeyRowSpan(absl::string_view start, absl::string_view end) const;
  KeySpan LeaseSpan(uint64_t from) const;
  KeySpan AttachedSpan(uint64_t id, absl::string_view start) const;

  // These decode what an iterator has found.
  std::string KeyOfKeyRow(absl::string_view engine_key);
  KeyspaceKeyRow DecodeKeyRow(absl::string_view row);
  // Returns the key of that key row as it was at `revision`; see At.
  KeyspaceKeyRow DecodeKeyRowAt(absl::string_view engine_key, absl::string_view row,
                                uint64_t revision);
  bool KeyRowLives(absl::string_view row);  // This is much cheaper than decoding the row.
  storage::v1::KeyspaceLease DecodeLease(absl::string_view row);
  absl::string_view PayloadOf(absl::string_view row);

  KeyspaceStateRow State();
  KeyspaceKeyRow Newest(absl::string_view key);
  // [E-5] Returns the key as it was at `revision`, which must not lie below the swept one.
  KeyspaceKeyRow At(absl::string_view key, const KeyspaceKeyRow& newest, uint64_t revision);
  // Returns the key at the current `revision`, even if slices have changed it since [E-19].
  KeyspaceKeyRow Current(absl::string_view key, uint64_t revision) {
    return At(key, Newest(key), revision);
  }
  // Returns the value that `revision` gave the key, which must not be swept. `row` may be null.
  std::string Value(absl::string_view key, uint64_t revision, KeyspaceKeyRow* row = nullptr);
  bool HasValue(absl::string_view key, uint64_t revision) {
    return GetHead(ValueKey(key, revision)).has_value();
  }
  std::optional<storage::v1::KeyspaceLease> Lease(uint64_t id);
  // Returns the version of the command that made the revision, unless that has no changes row.
  std::optional<uint64_t> VersionOf(uint64_t revision);
  // Returns a whole row.
  std::optional<std::string> Get(absl::string_view engine_key);
  // Visits rows until `visit` returns false or an error occurs. It must not change the batch.
  using Visitor = absl::FunctionRef<bool(absl::string_view engine_key, absl::string_view row)>;
  void ForEachWhile(const KeySpan& span, Visitor visit);

 private:
  std::optional<ValueHead> GetHead(absl::string_view engine_key);
  // `head` is the beginning of a value row of `size` bytes.
  KeyspaceKeyRow DecodeValueHead(uint64_t revision, absl::string_view head, uint64_t size);

  const uint64_t collection_id_;
  const IndexedBatch& batch_;
  absl::Status status_;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ETCD_KEYSPACE_ROWS_H_
