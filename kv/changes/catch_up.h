// Finds the changes of an interval in its data and history rows, in the order of versions [T-20].
//
// The rows lie in the order of keys. One search therefore notes where the changes of each key
// begin. Reading then merges the keys: each change that is read brings in the next one of its key.
// So time grows with the keys plus the changes, and memory only with the changed keys. A search of
// the change index [T-121] runs beside it, and the first to end counts. Writes may go on between
// the calls. The class is not thread-safe.

#ifndef RASPUTIN_KV_CHANGES_CATCH_UP_H_
#define RASPUTIN_KV_CHANGES_CATCH_UP_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "absl/container/btree_set.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "kv/changes/change.h"
#include "kv/engine/engine.h"
#include "kv/format/key.h"
#include "kv/range_state/range_scope.h"

namespace rasputin::kv {

class CatchUp {
 public:
  // It serves the user keys [start, end) from a position up to `checkpoint`, which is complete
  // [T-4].
  CatchUp(const RangeScope& scope, absl::string_view start, absl::string_view end,
          const ChangePosition& from, uint64_t checkpoint);

  // Returns whether Read takes this position. Several readers can follow each other.
  bool Covers(const ChangePosition& from) const {
    return !(from < begin_) && !(merged_to_ < from) && from < end_;
  }
  // Adds changes to the page, and returns the position after them. That is `from` while the search
  // lasts. It takes its work from `*steps` (row_slice.h), and overdraws them only to finish a
  // version. `from` must lie above the horizon. An error means an engine failure or damage.
  absl::StatusOr<ChangePosition> Read(const Engine& engine, const ChangePosition& from,
                                      ChangePage* page, int64_t* steps);

  uint64_t bytes() const { return bytes_ + joined_bytes_; }
  // Frees about this many bytes. It first forgets what was read, and then the latest changes,
  // which will need another search. It keeps enough to get on.
  void Shrink(uint64_t bytes);

 private:
  enum class Stage : uint8_t { kSearchingData, kSearchingHistory, kMerging };
  // What was found between `from` and a joined row. It saves reading that row for each change.
  struct Joined {
    std::string from;
    std::map<std::string, std::string> values;  // By user key.
    uint64_t bytes = 0;
  };

  // Goes on with the search that has had fewer steps.
  absl::Status Search(const Engine& engine, int64_t* steps);
  absl::Status SearchIndex(const Engine& engine, int64_t* steps);
  // Ends the search, which has found all changes below this version.
  void EndBefore(uint64_t version);
  absl::Status SearchData(const Engine& engine, int64_t* steps);
  // Notes the changes in a row that is written once, which may have been joined from several.
  absl::Status NoteJoined(absl::string_view data_key, absl::string_view value, int64_t* steps);
  absl::Status SearchBehindEnd(const Engine& engine, int64_t* steps);
  absl::Status SearchHistory(const Engine& engine, int64_t* steps);
  // Returns the lowest version of the key that lies at or after `begin_`.
  uint64_t FirstVersionOf(absl::string_view key) const;
  void Note(uint64_t version, absl::string_view key);
  // Completes a change of which only the position is set. Returns the version of the key's next
  // change, or 0.
  absl::StatusOr<uint64_t> Load(const Engine& engine, EngineIterator* history, bool with_previous,
                                KeyChange* change) const;
  absl::Status Fill(const RowView& row, KeyChange* change) const;
  // Works like Load for a row that is written once. Returns false if that was removed.
  absl::StatusOr<bool> LoadJoined(const Engine& engine, KeyChange* change, int64_t* steps);

  const uint64_t collection_;
  const CollectionType* const item_type_;
  const KeySpan data_;
  const KeySpan history_;
  Stage stage_ = Stage::kSearchingData;
  KeySpan unsearched_;
  std::optional<KeySpan> unsearched_index_;
  int64_t index_lead_ = 0;        // The index has had this many more steps than the rows.
  uint64_t indexed_version_ = 0;  // The last row of the index that was read had this version.
  uint64_t indexed_changes_ = 0;
  ChangePosition begin_;
  ChangePosition last_read_;  // A reader may repeat its last read, which began here.
  ChangePosition merged_to_;
  ChangePosition end_;
  // After the search, this holds all changes in [begin_, merged_to_), and at least the first change
  // of each key in [merged_to_, end_).
  absl::btree_set<ChangePosition> positions_;
  uint64_t bytes_ = 0;
  std::map<std::string, Joined> joined_;  // By the user key of the row.
  uint64_t joined_bytes_ = 0;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_CHANGES_CATCH_UP_H_
