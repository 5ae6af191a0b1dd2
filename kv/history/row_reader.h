// Reads users' rows as they are at a version, with regard to history [T-5] and expiry [T-24].
//
// Commands read through their batch, and check locks themselves. Reads use the engine, and may be
// refused. Keys are user keys. An error status means an engine failure or damage [H-18].

#ifndef RASPUTIN_KV_HISTORY_ROW_READER_H_
#define RASPUTIN_KV_HISTORY_ROW_READER_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "kv/engine/empty_spans.h"
#include "kv/engine/engine.h"
#include "kv/engine/indexed_batch.h"
#include "kv/format/key.h"
#include "kv/format/outcome.h"
#include "kv/range_state/range_scope.h"

namespace rasputin::kv {

// A decoded row that owns the bytes read from the engine.
struct OwnedRow : RowHeader {
  std::string bytes;  // The whole row.
  size_t payload_offset = 0;
  uint64_t unread_bytes = 0;  // This much of the row's end was left out.

  uint64_t payload_size() const { return payload().size() + unread_bytes; }
  absl::string_view payload() const { return absl::string_view(bytes).substr(payload_offset); }
};
// Decodes a data row and takes over its bytes. Passes nullopt through, and fails as DecodeRow does.
absl::StatusOr<std::optional<OwnedRow>> TakeRow(std::optional<std::string> row);

// Takes a row, or returns false to stop before it.
using RowVisitor = absl::FunctionRef<bool(absl::string_view key, const RowView& row)>;

// Returns the newest row of `key` to a command, unless it has expired at `version`.
absl::StatusOr<std::optional<OwnedRow>> ReadRow(const RangeScope& scope, absl::string_view key,
                                                uint64_t version, const IndexedBatch& batch);
// Does the same for the keys in [start, end). An empty `end` is the end of the collection.
absl::Status ForEachRow(const RangeScope& scope, absl::string_view start, absl::string_view end,
                        uint64_t version, const IndexedBatch& batch, RowVisitor visit);
// Also visits the expired rows, and cuts all payloads short, so that it reads no blob file.
absl::Status ForEachRowHead(const RangeScope& scope, absl::string_view start, absl::string_view end,
                            const IndexedBatch& batch, RowVisitor visit);

// Up to this many bytes of rows, a second lookup for each would cost more than it saves.
inline constexpr uint64_t kUnsparedBytes = 8 << 20;

// Reads the rows of one command. Once they have been large, it skips the values that the command
// does not need, so that its time follows its request and answer [H-23].
class SparingReader {
 public:
  // Both must outlive the reader.
  SparingReader(const RangeScope& scope, const IndexedBatch* batch)
      : scope_(scope), batch_(batch) {}

  // Works like ReadRow. A payload of more than `needed_bytes` may have `unread_bytes`.
  absl::StatusOr<std::optional<OwnedRow>> Read(absl::string_view key, uint64_t version,
                                               uint64_t needed_bytes);
  // Replaces kUnsparedBytes.
  void SpareAfter(uint64_t bytes) { unspared_bytes_ = bytes; }

 private:
  const RangeScope& scope_;
  const IndexedBatch* const batch_;
  uint64_t unspared_bytes_ = kUnsparedBytes;
  uint64_t read_bytes_ = 0;
};

// These return the refusals kLocked, kHistoryGone and kNotClosed with their messages.
Outcome RefuseLocked();
Outcome RefuseHistoryGone(uint64_t horizon);
Outcome RefuseNotClosed(uint64_t version);

struct RowRead {
  std::optional<Outcome> refusal;
  std::optional<OwnedRow> row;  // This is nullopt if the key is absent.
};
// Reads `key` at the version `at`. If that is 0, it reads the newest state, which is complete up to
// the floor [T-4]. The refusals are:
// - kNotClosed if `at` lies above the floor, or if `at` is 0 and only `scope.clock` has passed the
//   row's expiry;
// - kHistoryGone if `at` lies below the horizon;
// - kLocked if a write lock could still change the answer [T-14].
// With `head_only`, the row may have `unread_bytes`.
absl::StatusOr<RowRead> ReadRowAt(const RangeScope& scope, absl::string_view key, uint64_t at,
                                  const Engine& engine, bool head_only = false);

struct RowScan {
  absl::string_view start;
  absl::string_view end;  // An empty `end` is the end of the collection.
  uint64_t at = 0;
  // The scan stops after about this many steps that gave no row. It must not be 0.
  uint64_t passes_max = 0;
  // If this is not null, the deleted span before the first row is recorded there and later skipped.
  EmptySpans* empty = nullptr;
  bool heads_only = false;  // Payloads are cut short, so that no blob file is read [T-115].
  // Unless this is 0, ScanRowsAt stops after about so many rows. A large one counts as several.
  uint64_t rows_max = 0;
};
struct RowScanEnd {
  std::optional<Outcome> refusal;  // If this is set, the rows that were visited do not count.
  std::optional<std::string> resume_key;  // The scan stopped before this key.
};
// Visits rows in key order, with the refusals of ReadRowAt. If it has visited a row, it stops
// before a locked key instead of refusing. Its work does not grow with the number of versions of a
// key.
absl::StatusOr<RowScanEnd> ScanRowsAt(const RangeScope& scope, const RowScan& scan,
                                      const Engine& engine, RowVisitor visit);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_HISTORY_ROW_READER_H_
