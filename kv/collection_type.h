// What the range layer needs of a collection type. kv/types/table.cc lists all types.
//
// A type has no state, and its functions are deterministic and never wait. Its rows lie under
// DataKey, and DecodeRow must accept them, so further flags belong into the payload. An error
// status means an engine failure or damage, and stops the store [H-18]. A malformed body is an
// Outcome.
//
// Closes, changes, watches and the commands of transactions work on the rows of any type, and do
// not pass through this interface. A type finds what has expired with a read of its own, which its
// job in server/front/calls/upkeep.h sends.

#ifndef RASPUTIN_KV_COLLECTION_TYPE_H_
#define RASPUTIN_KV_COLLECTION_TYPE_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "kv/engine/engine.h"
#include "kv/engine/indexed_batch.h"
#include "kv/format/command.h"
#include "kv/format/item_key.h"
#include "kv/format/key.h"
#include "kv/format/leader_only_ack.h"
#include "kv/format/outcome.h"
#include "kv/range_state/range_scope.h"
#include "kv/range_state/slice.h"

namespace rasputin::kv {

// Says which refusals for lack of room apply to a write.
enum class Growth : uint8_t {
  // It deletes, tidies up or finishes something. It runs as long as the log can be written.
  kNone = 0,
  // It adds data, so an oversized range and a full engine refuse it.
  kRows = 1,
  // It goes to blob files, and is also refused while the disk is nearly full.
  kBlobs = 2,
  // It adds a few rows, and a run of such writes frees more in the end. So it counts like kRows,
  // but may use a quarter of a full disk's reserve.
  kPacking = 3,
};

// Says which replica may answer a read, and when. By default the read is linearizable.
struct ReadPlan {
  // Any replica answers whose floor has reached this version. A leader closes the range for it.
  uint64_t at = 0;
  // Any replica answers whose floor is at most so old [T-19].
  uint64_t staleness_max_ms = 0;
  // The read is linearizable, and also waits until the floor has reached this version.
  uint64_t at_least_version = 0;
  // Any replica answers at once, however far it lags. This suits rows that never change.
  bool any_state = false;
  // It takes too long for the store's turn even if its rows are in memory, so a job executes it.
  bool is_long = false;
};

// Says what a row means to subscribers and watchers.
enum class RowRole : uint8_t {
  // They are not told of it, as with a piece. Only a watch of exactly this row sees it.
  kHidden = 0,
  // RowWriter writes and deletes it. It holds one change, with the row's own key and version.
  kChanging = 1,
  // It is written once and has no history, as with a batch. The type reports the new row to
  // `scope.changes`, and removes it silently. It may silently join neighbouring rows under the key
  // and the version of the last one. No split key may then lie between their former keys.
  kWrittenOnce = 2,
};

// The data rows that a command will get, as far as its body tells.
struct RowForecast {
  std::vector<std::string> engine_keys;
  bool finds_more = true;  // It also reads rows that it finds through other rows.
};

class CollectionType {
 public:
  // `value` is the type's public message, which becomes rasputin.change.v1.Change.value.
  using ChangeVisitor =
      absl::FunctionRef<void(absl::string_view user_key, uint64_t version, std::string value)>;
  using RowVisitor =
      absl::FunctionRef<void(const std::string& user_key, const std::string& payload)>;

  // Returns whether the operation is this type's. The other functions get no others.
  virtual bool Owns(Operation operation) const = 0;

  // Applies a committed command. It may only touch keys in [scope.start, scope.end). After kLocked
  // it is proposed again when the locks of the range have changed.
  virtual absl::StatusOr<Outcome> Apply(const RangeScope& scope, const Command& command,
                                        IndexedBatch* batch) const = 0;
  // [H-23] Returns the work of a command that Apply has found kTooLong, apart from its request id.
  // The last slice sets `outcome`. Reads between the slices must show a consistent state.
  virtual SlicedWork PlanSlices(const RangeScope& /*scope*/, const Command& /*command*/,
                                const std::shared_ptr<Outcome>& /*outcome*/) const {
    return {};
  }
  // This is only asked while room is short.
  virtual Growth GrowthOf(Operation operation, const absl::Cord& body) const = 0;
  // [C-16] The leader asks this before it logs a command that may be acknowledged by the leader
  // alone. `engine` has the applied state. Without a result, the answer waits for the quorum.
  virtual std::optional<LeaderOnlyAck> AckLeaderOnly(const RangeScope& /*scope*/,
                                                     const Command& /*command*/,
                                                     const Engine& /*engine*/) const {
    return std::nullopt;
  }

  virtual ReadPlan PlanRead(Operation operation, const absl::Cord& body) const = 0;
  // Answers a read from the keys in [scope.start, scope.end), with bounded work. After kNotClosed
  // and kLocked it is executed again when that can help. `Outcome::scanned_to` may name the last
  // key that it has read, for splits by load.
  virtual absl::StatusOr<Outcome> Read(const RangeScope& scope, Operation operation,
                                       const absl::Cord& body, const Engine& engine) const = 0;

  // [C-9] Returns `position` if the range may split there in the item `name`. Otherwise it returns
  // a position nearby where it may, or "" for the beginning of the item, which is always allowed.
  // `position` is any nonempty string of bytes whose item key lies in the range.
  virtual absl::StatusOr<std::string> SplitPosition(const RangeScope& scope, absl::string_view name,
                                                    absl::string_view position,
                                                    const IndexedBatch& rows) const = 0;

  virtual RowRole RoleOf(absl::string_view position) const = 0;
  // Visits the changes in a row that is not hidden. Those of a joined row keep their former keys
  // and versions.
  virtual absl::Status ListChanges(absl::string_view user_key, const RowView& row,
                                   ChangeVisitor visit) const = 0;

  // [E-17] Returns whether one range holds the whole collection, however large or busy it is. That
  // range still splits at its end, where the next collection begins.
  virtual bool IsNeverSplit() const { return false; }
  // Returns whether followers always have readers, and so must learn of each commit at once.
  virtual bool IsReadAtFollowers() const { return false; }
  // [E-9] Returns whether answers show a revision of the whole collection, which must never fall.
  virtual bool HasRevisions() const { return false; }
  // [C-1] Returns the size from which a value may go to a blob file, given the store's threshold.
  virtual uint64_t BlobValueBytesMin(uint64_t threshold_bytes) const { return threshold_bytes; }

  // Lets the store fetch rows before it applies the command. Without a result, it tries it out.
  virtual std::optional<RowForecast> ForecastRows(const RangeScope& /*scope*/,
                                                  const Command& /*command*/) const {
    return std::nullopt;
  }
  // Returns the size of the range's data, if the type keeps count of it.
  virtual absl::StatusOr<std::optional<uint64_t>> CountedBytes(const RangeScope& /*scope*/,
                                                               const Engine& /*engine*/) const {
    return std::optional<uint64_t>();
  }
  // Gives the child of a split what the type keeps for each range.
  virtual absl::Status OnSplit(uint64_t /*parent_id*/, uint64_t /*child_id*/,
                               IndexedBatch* /*batch*/) const {
    return absl::OkStatus();
  }
  // [E-16] Takes a recovered range past the revisions that its lost members may have made.
  // `unix_ms` is the time of the recovery [E-20], or 0 before cluster version 9.
  virtual absl::Status SkipLostRevisions(const RangeScope& /*scope*/, uint64_t /*unix_ms*/,
                                         IndexedBatch* /*batch*/) const {
    return absl::OkStatus();
  }
  // Visits the rows with which a range begins anew at `version`, after all its replicas were lost.
  virtual void ListRowsAfterLoss(uint64_t /*version*/, RowVisitor /*visit*/) const {}

 protected:
  ~CollectionType() = default;
};

// Returns the role of any row. `item_type` is that of a RangeScope.
inline RowRole RoleOfRow(const CollectionType* item_type, absl::string_view user_key) {
  if (item_type == nullptr) return RowRole::kChanging;
  const std::optional<ItemKeyParts> item = ParseItemKey(user_key);
  if (!item.has_value() || item->position.empty()) return RowRole::kHidden;
  return item_type->RoleOf(item->position);
}

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_COLLECTION_TYPE_H_
