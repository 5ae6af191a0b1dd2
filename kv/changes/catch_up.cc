// See catch_up.h.

#include "kv/changes/catch_up.h"

#include <glog/logging.h>

#include <algorithm>
#include <iterator>
#include <memory>
#include <optional>
#include <utility>

#include "kv/changes/row_slice.h"
#include "kv/collection_type.h"
#include "kv/format/item_key.h"
#include "kv/format/key.h"
#include "kv/history/change_index.h"
#include "kv/history/window.h"

namespace rasputin::kv {
namespace {

constexpr uint64_t kAfterAll = ~uint64_t{0};
constexpr uint64_t kJoinedBytesMax = 32 << 20;
constexpr int64_t kRaceSteps = 250;
constexpr int64_t kIndexBytesPerStep = 128;
// The search of the index ends after this many changes, so that they leave soon. Another follows.
constexpr uint64_t kIndexedChangesMax = 8192;

uint64_t MemoryOf(const ChangePosition& position) { return 64 + position.key.size(); }

// A history row stands for a write at `version`, and perhaps for a deletion at `until`.
struct HistoryRow : RowView {
  absl::Status Decode(absl::string_view engine_key, absl::string_view value) {
    key.clear();
    const absl::Status status = DecodeHistoryKey(engine_key, &key, &until);
    return status.ok() ? DecodeHistoryRow(value, this, &deleted) : status;
  }

  std::string key;
  uint64_t until = 0;
  bool deleted = false;
};

// Returns whether the iterator stands at a row before `end`, after any deleted entries.
absl::StatusOr<bool> HasRowBefore(const std::string& end, EngineIterator* rows) {
  while (!rows->Valid()) {
    const std::string paused_at = rows->paused_at();
    if (paused_at.empty() && !rows->status().ok()) return rows->status();
    if (paused_at.empty() || paused_at >= end) return false;
    rows->Seek(paused_at);
  }
  return rows->key() < end;
}

// Returns an iterator at the first row from `user_key` on, if that belongs to the same item and is
// written once. Otherwise it returns null.
absl::StatusOr<std::unique_ptr<EngineIterator>> SeekJoined(const Engine& engine,
                                                           uint64_t collection,
                                                           const CollectionType* type,
                                                           absl::string_view user_key) {
  std::unique_ptr<EngineIterator> rows;
  const std::optional<ItemKeyParts> item = ParseItemKey(user_key);
  if (!item.has_value() || item->position.empty()) return rows;
  const KeySpan span = DataSpan(collection, user_key, ItemEnd(item->name));
  rows = engine.NewIterator(span.begin, span.end);
  rows->Seek(span.begin);
  const bool found =
      rows->Valid() && RoleOfRow(type, UserKeyOf(rows->key())) == RowRole::kWrittenOnce;
  if (found) rows->value();  // Reading it may fail.
  if (!rows->status().ok()) return rows->status();
  if (!found) rows.reset();
  return rows;
}

}  // namespace

CatchUp::CatchUp(const RangeScope& scope, absl::string_view start, absl::string_view end,
                 const ChangePosition& from, uint64_t checkpoint)
    : collection_(scope.collection_id),
      item_type_(scope.item_type),
      data_(DataSpan(collection_, start, end)),
      history_{HistoryKey(collection_, start, 0), HistoryEnd(collection_, end)},
      unsearched_(data_),
      begin_(from),
      last_read_(from),
      merged_to_(from),
      end_(ChangePosition::After(checkpoint)) {
  const uint64_t indexed_since = scope.window == nullptr ? 0 : scope.window->indexed_since();
  if (indexed_since != 0 && from.version > indexed_since)
    unsearched_index_ = ChangeIndexSpan(scope.range_id, from.version, end_.version);
}

uint64_t CatchUp::FirstVersionOf(absl::string_view key) const {
  return key < begin_.key ? begin_.version + 1 : begin_.version;
}

void CatchUp::Note(uint64_t version, absl::string_view key) {
  ChangePosition position{version, std::string(key)};
  const uint64_t bytes = MemoryOf(position);
  if (position < end_ && positions_.insert(std::move(position)).second) bytes_ += bytes;
}

// A narrow interval of a busy range has few rows, and a wide one after a short break few changes.
absl::Status CatchUp::Search(const Engine& engine, int64_t* steps) {
  const bool races = unsearched_index_.has_value();
  const bool in_index = races && index_lead_ <= 0;
  const int64_t allowed = races ? std::min(*steps, kRaceSteps) : *steps;
  int64_t left = allowed;
  const absl::Status status = in_index                          ? SearchIndex(engine, &left)
                              : stage_ == Stage::kSearchingData ? SearchData(engine, &left)
                                                                : SearchHistory(engine, &left);
  *steps -= allowed - left;
  index_lead_ += in_index ? allowed - left : left - allowed;
  return status;
}

absl::Status CatchUp::SearchIndex(const Engine& engine, int64_t* steps) {
  const absl::string_view start = UserKeyOf(data_.begin);
  const absl::string_view end = UserKeyOf(data_.end);
  RowSlice rows(engine, &*unsearched_index_, steps);
  for (; rows.Valid(); rows.Next()) {
    const uint64_t version = VersionOfIndexRow(rows.key());
    if (version > indexed_version_ && indexed_changes_ >= kIndexedChangesMax) {
      EndBefore(version);
      return absl::OkStatus();
    }
    indexed_version_ = version;
    const absl::string_view value = rows.value();
    if (!rows.status().ok()) return rows.status();
    *steps -= static_cast<int64_t>(value.size()) / kIndexBytesPerStep;
    const absl::Status status = ForEachIndexedKey(rows.key(), value, [&](absl::string_view key) {
      if (key < start || (!end.empty() && key >= end) || version < FirstVersionOf(key)) return;
      Note(version, key);
      ++indexed_changes_;
    });
    if (!status.ok()) return status;
  }
  const absl::StatusOr<bool> done = rows.Finish();
  if (done.value_or(false)) stage_ = Stage::kMerging;
  return done.status();
}

void CatchUp::EndBefore(uint64_t version) {
  end_ = std::min(end_, ChangePosition{version, {}});
  const auto first = positions_.lower_bound(end_);
  for (auto at = first; at != positions_.end(); ++at) bytes_ -= MemoryOf(*at);
  positions_.erase(first, positions_.end());
  stage_ = Stage::kMerging;
}

// The data comes first, because a value that is replaced meanwhile moves to the history.
absl::Status CatchUp::SearchData(const Engine& engine, int64_t* steps) {
  RowSlice rows(engine, &unsearched_, steps);
  for (; rows.Valid(); rows.Next()) {
    RowView row;
    const absl::string_view key = UserKeyOf(rows.key());
    const RowRole role = RoleOfRow(item_type_, key);
    if (role == RowRole::kHidden) continue;
    if (absl::Status status = DecodeRow(rows.value_head(), &row); !status.ok()) return status;
    if (role == RowRole::kChanging) {
      if (row.version >= FirstVersionOf(key)) Note(row.version, key);
    } else if (row.version >= begin_.version) {
      const absl::string_view value = rows.value();
      if (!rows.status().ok()) return rows.status();
      if (absl::Status status = NoteJoined(rows.key(), value, steps); !status.ok()) return status;
    }
  }
  if (item_type_ != nullptr && rows.AtEnd()) {
    if (absl::Status status = SearchBehindEnd(engine, steps); !status.ok()) return status;
  }
  const absl::StatusOr<bool> done = rows.Finish();
  if (done.value_or(false)) {
    stage_ = Stage::kSearchingHistory;
    unsearched_ = history_;
  }
  return done.status();
}

absl::Status CatchUp::NoteJoined(absl::string_view data_key, absl::string_view value,
                                 int64_t* steps) {
  RowView row;
  if (absl::Status status = DecodeRow(value, &row); !status.ok()) return status;
  *steps -= StepsOfBytes(value.size());
  const auto note = [&](absl::string_view key, uint64_t version, const std::string&) {
    --*steps;
    const std::string place = DataKey(collection_, key);
    if (place >= data_.begin && place < data_.end && version >= FirstVersionOf(key))
      Note(version, key);
  };
  return item_type_->ListChanges(UserKeyOf(data_key), row, note);
}

// After a merge a reader may keep the former bound, and rows may be joined across it.
absl::Status CatchUp::SearchBehindEnd(const Engine& engine, int64_t* steps) {
  const auto row = SeekJoined(engine, collection_, item_type_, UserKeyOf(data_.end));
  if (!row.ok() || *row == nullptr) return row.status();
  return NoteJoined((*row)->key(), (*row)->value(), steps);
}

absl::Status CatchUp::SearchHistory(const Engine& engine, int64_t* steps) {
  RowSlice rows(engine, &unsearched_, steps);
  while (rows.Valid()) {
    HistoryRow row;
    if (absl::Status status = row.Decode(rows.key(), rows.value_head()); !status.ok())
      return status;
    const uint64_t first = FirstVersionOf(row.key);
    if (RoleOfRow(item_type_, row.key) != RowRole::kChanging) {
      rows.SkipTo(HistoryKey(collection_, row.key, kAfterAll));
    } else if (row.until < first) {
      rows.SkipTo(HistoryKey(collection_, row.key, first));
    } else if (row.version >= first || row.deleted) {
      Note(row.version >= first ? row.version : row.until, row.key);
      rows.SkipTo(HistoryKey(collection_, row.key, kAfterAll));
    } else {
      rows.Next();
    }
  }
  const absl::StatusOr<bool> done = rows.Finish();
  if (done.value_or(false)) stage_ = Stage::kMerging;
  return done.status();
}

absl::StatusOr<uint64_t> CatchUp::Load(const Engine& engine, EngineIterator* history,
                                       bool with_previous, KeyChange* change) const {
  const auto& [version, key] = change->position;
  const absl::StatusOr<std::optional<std::string>> data = engine.Get(DataKey(collection_, key));
  if (!data.ok()) return data.status();
  RowView newest;
  if (data->has_value()) {
    if (absl::Status status = DecodeRow(**data, &newest); !status.ok()) return status;
  }
  bool found = newest.version == version;
  if (found) {
    if (absl::Status status = Fill(newest, change); !status.ok()) return status;
    if (!with_previous) return 0;
    newest.version = 0;
  }
  const std::string end = HistoryKey(collection_, key, kAfterAll);
  uint64_t next = 0;
  for (history->Seek(HistoryKey(collection_, key, version));; history->Next()) {
    const absl::StatusOr<bool> has_row = HasRowBefore(end, history);
    if (!has_row.ok()) return has_row.status();
    if (!*has_row) break;
    HistoryRow row;
    const absl::string_view value = history->value();
    if (!history->status().ok()) return history->status();
    if (absl::Status status = row.Decode(history->key(), value); !status.ok()) {
      return status;
    }
    if (with_previous && row.until == version) change->previous = std::string(value);
    if (row.version > version) {
      next = row.version;
    } else if (row.version == version) {
      found = true;
      if (absl::Status status = Fill(row, change); !status.ok()) return status;
      if (row.deleted) next = row.until;
    } else if (row.deleted) {
      found = change->deleted = true;
      change->expired = row.ExpiredAt(version);
      change->transaction = row.deleted_by;
    }
    if (next != 0) break;
  }
  if (!found) return absl::DataLossError("a row above the horizon has vanished from the history");
  return next != 0 ? next : newest.version;
}

absl::Status CatchUp::Fill(const RowView& row, KeyChange* change) const {
  change->expires = row.expires;
  change->lease_id = row.lease_id;
  change->transaction = row.transaction;
  if (item_type_ == nullptr) {
    change->value.assign(row.payload.data(), row.payload.size());
    return absl::OkStatus();
  }
  const auto take = [change](absl::string_view, uint64_t, std::string value) {
    change->value = std::move(value);
  };
  return item_type_->ListChanges(change->position.key, row, take);
}

absl::StatusOr<bool> CatchUp::LoadJoined(const Engine& engine, KeyChange* change, int64_t* steps) {
  const std::string& key = change->position.key;
  auto at = joined_.lower_bound(key);
  if (at == joined_.end() || at->second.from > key) {
    const auto found = SeekJoined(engine, collection_, item_type_, key);
    if (!found.ok()) return found.status();
    if (*found == nullptr) return false;
    Joined joined{key, {}, 0};
    const auto keep = [&](absl::string_view part, uint64_t, std::string value) {
      joined.bytes += 128 + part.size() + value.size();
      joined.values.emplace(part, std::move(value));
    };
    const std::string row_key(UserKeyOf((*found)->key()));
    RowView row;
    absl::Status status = DecodeRow((*found)->value(), &row);
    if (status.ok()) status = item_type_->ListChanges(row_key, row, keep);
    if (!status.ok()) return status;
    *steps -= StepsOfBytes(joined.bytes);
    at = joined_.try_emplace(row_key).first;
    joined_bytes_ += joined.bytes - at->second.bytes;
    at->second = std::move(joined);
  }
  const auto value = at->second.values.find(key);
  const bool exists = value != at->second.values.end();
  if (exists) change->value = value->second;
  if (at->first == key || joined_bytes_ > kJoinedBytesMax) {
    joined_bytes_ -= at->second.bytes;
    joined_.erase(at);
  }
  return exists;
}

absl::StatusOr<ChangePosition> CatchUp::Read(const Engine& engine, const ChangePosition& from,
                                             ChangePage* page, int64_t* steps) {
  CHECK(Covers(from));
  last_read_ = from;
  while (stage_ != Stage::kMerging) {
    if (*steps <= 0) return from;
    if (absl::Status status = Search(engine, steps); !status.ok()) return status;
  }
  const auto history = engine.NewPausingIterator(history_.begin, history_.end, 64);
  auto at = positions_.lower_bound(from);
  for (bool first = true; at != positions_.end(); first = false) {
    if (!first && *steps <= 0 && !page->EndsWith(at->version)) break;
    KeyChange change;
    change.position = *at;
    absl::StatusOr<bool> exists = true;
    absl::StatusOr<uint64_t> later = uint64_t{0};
    if (RoleOfRow(item_type_, at->key) == RowRole::kWrittenOnce) {
      exists = LoadJoined(engine, &change, steps);
    } else {
      later = Load(engine, history.get(), page->parts().previous, &change);
    }
    if (!exists.ok()) return exists.status();
    if (!later.ok()) return later.status();
    *steps -= kSeekSteps + StepsOfBytes(change.value.size() + change.previous.size());
    if (*exists && !page->Add(change)) break;
    if (*later != 0) Note(*later, change.position.key);
    at = positions_.upper_bound(change.position);
  }
  const ChangePosition& next = at == positions_.end() ? end_ : *at;
  if (merged_to_ < next) merged_to_ = next;
  return next;
}

void CatchUp::Shrink(uint64_t bytes) {
  joined_.clear();
  if (std::exchange(joined_bytes_, 0) >= bytes) return;
  const uint64_t wanted = bytes_ > bytes ? bytes_ - bytes : 0;
  while (bytes_ > wanted && *positions_.begin() < last_read_) {
    begin_ = *positions_.begin();
    bytes_ -= MemoryOf(begin_);
    begin_.key.push_back('\0');
    positions_.erase(positions_.begin());
  }
  while (bytes_ > wanted && positions_.size() > 1) {
    const auto last = std::prev(positions_.end());
    end_ = *last;
    bytes_ -= MemoryOf(end_);
    positions_.erase(last);
  }
}

}  // namespace rasputin::kv
