// See catch_up.h.

#include "kv/changes/catch_up.h"

#include <glog/logging.h>

#include <iterator>
#include <memory>
#include <optional>
#include <utility>

#include "kv/changes/row_slice.h"
#include "kv/format/key.h"

namespace rasputin::kv {
namespace {

constexpr uint64_t kAfterAll = ~uint64_t{0};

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

void CopyRow(const RowView& row, KeyChange* change) {
  change->value.assign(row.payload.data(), row.payload.size());
  change->expires = row.expires;
  change->lease_id = row.lease_id;
}

}  // namespace

CatchUp::CatchUp(uint64_t collection, absl::string_view start, absl::string_view end,
                 const ChangePosition& from, uint64_t mark)
    : collection_(collection),
      history_{HistoryKey(collection, start, 0), HistoryEnd(collection, end)},
      unsearched_(DataSpan(collection, start, end)),
      begin_(from),
      last_read_(from),
      merged_to_(from),
      end_(ChangePosition::After(mark)) {}

uint64_t CatchUp::FirstVersionOf(absl::string_view key) const {
  return key < begin_.key ? begin_.version + 1 : begin_.version;
}

void CatchUp::Note(uint64_t version, absl::string_view key) {
  ChangePosition position{version, std::string(key)};
  const uint64_t bytes = MemoryOf(position);
  if (position < end_ && positions_.insert(std::move(position)).second) bytes_ += bytes;
}

// The data comes first, because a value that is replaced meanwhile moves to the history.
absl::Status CatchUp::SearchData(const Engine& engine, int64_t* steps) {
  RowSlice rows(engine, &unsearched_, steps);
  for (; rows.Valid(); rows.Next()) {
    RowView row;
    if (absl::Status status = DecodeRow(rows.value(), &row); !status.ok()) return status;
    const absl::string_view key = UserKeyOf(rows.key());
    if (row.version >= FirstVersionOf(key)) Note(row.version, key);
  }
  const absl::StatusOr<bool> done = rows.Finish();
  if (done.value_or(false)) {
    stage_ = Stage::kSearchingHistory;
    unsearched_ = history_;
  }
  return done.status();
}

absl::Status CatchUp::SearchHistory(const Engine& engine, int64_t* steps) {
  RowSlice rows(engine, &unsearched_, steps);
  while (rows.Valid()) {
    HistoryRow row;
    if (absl::Status status = row.Decode(rows.key(), rows.value()); !status.ok()) return status;
    const uint64_t first = FirstVersionOf(row.key);
    if (row.until < first) {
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
                                       KeyChange* change) const {
  const auto& [version, key] = change->position;
  const absl::StatusOr<std::optional<std::string>> data = engine.Get(DataKey(collection_, key));
  if (!data.ok()) return data.status();
  RowView newest;
  if (data->has_value()) {
    if (absl::Status status = DecodeRow(**data, &newest); !status.ok()) return status;
  }
  if (newest.version == version) {
    CopyRow(newest, change);
    return 0;
  }
  const std::string end = HistoryKey(collection_, key, kAfterAll);
  bool found = false;
  uint64_t next = 0;
  for (history->Seek(HistoryKey(collection_, key, version));; history->Next()) {
    const absl::StatusOr<bool> has_row = HasRowBefore(end, history);
    if (!has_row.ok()) return has_row.status();
    if (!*has_row) break;
    HistoryRow row;
    if (absl::Status status = row.Decode(history->key(), history->value()); !status.ok()) {
      return status;
    }
    if (row.version > version) {
      next = row.version;
    } else if (row.version == version) {
      found = true;
      CopyRow(row, change);
      if (row.deleted) next = row.until;
    } else if (row.deleted) {
      found = change->deleted = true;
    }
    if (next != 0) break;
  }
  if (!found) return absl::DataLossError("a row above the horizon has vanished from the history");
  return next != 0 ? next : newest.version;
}

absl::StatusOr<ChangePosition> CatchUp::Read(const Engine& engine, const ChangePosition& from,
                                             ChangePage* page, int64_t* steps) {
  CHECK(Covers(from));
  last_read_ = from;
  while (stage_ != Stage::kMerging) {
    if (*steps <= 0) return from;
    const absl::Status status =
        stage_ == Stage::kSearchingData ? SearchData(engine, steps) : SearchHistory(engine, steps);
    if (!status.ok()) return status;
  }
  const auto history = engine.NewPausingIterator(history_.begin, history_.end, 64);
  auto at = positions_.lower_bound(from);
  for (bool first = true; at != positions_.end(); first = false) {
    if (!first && *steps <= 0 && !page->EndsWith(at->version)) break;
    KeyChange change;
    change.position = *at;
    const absl::StatusOr<uint64_t> later = Load(engine, history.get(), &change);
    if (!later.ok()) return later.status();
    *steps -= kSeekSteps + StepsOfBytes(change.value.size());
    if (!page->Add(change)) break;
    if (*later != 0) Note(*later, change.position.key);
    at = positions_.upper_bound(change.position);
  }
  const ChangePosition& next = at == positions_.end() ? end_ : *at;
  if (merged_to_ < next) merged_to_ = next;
  return next;
}

void CatchUp::Shrink(uint64_t bytes) {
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
