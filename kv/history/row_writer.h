// Writes and deletes users' rows for one command. Every such write goes through this class.
//
// While the window is open, it moves old values to the history [T-5], and adds to the change index
// [T-121]. While it is closed, a put reads nothing. It also tells the scope's sink and read sets,
// and raises its removal version. It does not look at locks. Keys are user keys. An error means an
// engine failure or damage [H-18]. Not thread-safe.

#ifndef RASPUTIN_KV_HISTORY_ROW_WRITER_H_
#define RASPUTIN_KV_HISTORY_ROW_WRITER_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "kv/engine/indexed_batch.h"
#include "kv/format/key.h"
#include "kv/format/wire.h"
#include "kv/history/row_reader.h"
#include "kv/range_state/range_scope.h"

namespace rasputin::kv {

// [H-23] A `bounded` command moves at most about this many bytes of old values to the history.
inline constexpr uint64_t kKeptBytesMax = 64 << 20;
// Returns false if a command that writes this many keys need not be checked against that limit.
bool MayKeepTooMuch(const RangeScope& scope, uint64_t command_version, uint64_t keys);

// [T-64] Ends the history before this version, whoever holds it. The window must be open.
void GiveUpHistory(const RangeScope& scope, uint64_t command_version, IndexedBatch* batch);

class RowWriter {
 public:
  // `scope` and `batch` must outlive the writer. `attempt` is 0 unless transactions write. It tells
  // them from all others with the same version, and is equal in all their ranges [T-122].
  RowWriter(const RangeScope& scope, uint64_t command_version, IndexedBatch* batch,
            uint64_t attempt = 0);
  RowWriter(const RowWriter&) = delete;
  RowWriter& operator=(const RowWriter&) = delete;
  // Adds the history rows and tells the sink. This comes last because a command may write a key
  // several times, and only the net change counts.
  ~RowWriter();

  // `header.version` is the command's, or for a resolve the transaction's. An `expires` that does
  // not lie above it is raised to the next version.
  absl::Status Put(absl::string_view key, RowHeader header, absl::string_view payload);
  absl::Status Put(absl::string_view key, RowHeader header, const CordBytes& bytes,
                   ByteSpan payload);
  // Deletes the row at `version` and returns it. If it is absent or expired then, nothing changes.
  // See SparingReader for `needed_bytes`.
  absl::StatusOr<std::optional<OwnedRow>> Delete(absl::string_view key, uint64_t version,
                                                 uint64_t needed_bytes = ~uint64_t{0});
  // Deletes a row that the caller knows to exist. While the window is closed, it reads nothing.
  absl::Status Remove(absl::string_view key, uint64_t version);
  // Returns the size of the old values that have been read for the history.
  uint64_t kept_bytes() const { return kept_bytes_; }

 private:
  struct NetChange {
    std::optional<OwnedRow> before;  // It may have expired.
    bool deletes = false;
    std::string after;  // The new row, which is only kept for a sink.
  };

  absl::Status PutRow(absl::string_view key, const RowHeader& header, std::string row);
  // Records that `key` is about to get the row `after`, or to be deleted if that is empty.
  absl::Status Record(absl::string_view key, uint64_t version, absl::string_view after);
  // [T-64] Gives up the history if a full disk has no room for what the command would add to it.
  void MindFullDisk();
  // Returns whether subscribers see a change.
  bool Finish(absl::string_view key, uint64_t version, NetChange change);
  void Report(absl::string_view key, uint64_t version, absl::string_view after,
              absl::string_view before) const;
  RowHeader Complete(RowHeader header) const;
  uint64_t TransactionAt(uint64_t version) const;
  void NoteRemoval() const;

  const RangeScope& scope_;
  const uint64_t command_version_;
  IndexedBatch* const batch_;
  const bool keeps_history_;
  const bool indexes_;
  const uint64_t attempt_;
  uint64_t horizon_;                                               // The horizon after the command.
  std::map<std::pair<uint64_t, std::string>, NetChange> changes_;  // By version and key.
  SparingReader reader_{scope_, batch_};
  uint64_t kept_bytes_ = 0;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_HISTORY_ROW_WRITER_H_
