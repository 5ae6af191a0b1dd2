// See label_index.h.

#include "kv/timeseries/label_index.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/timeseries/cell_reader.h"
#include "kv/format/key.h"
#include "kv/format/range_row_kind.h"
#include "kv/format/wire.h"
#include "kv/timeseries/label_page.h"
#include "kv/timeseries/series_rows.h"

namespace rasputin::kv {
namespace {

// These follow the kind of row. The first row only says that there are others.
constexpr char kIndexExists = 'a';
constexpr char kChangedSeries = 'c';
constexpr char kIndexPage = 'p';

constexpr size_t kIndexedKeyBytesMax = 512 << 10;
// A page is out of date once one in this many of its series has changed.
constexpr size_t kChangedShare = 8;
constexpr size_t kChangedReadMax = 512;
// This many further rows of a series are passed before a seek.
constexpr int kPassedRowsMax = 8;
constexpr uint64_t kIndexPageSteps = 32;

std::string IndexKey(uint64_t range_id, char kind, absl::string_view key = {}) {
  return absl::StrCat(RangeRowKey(range_id, kLabelIndexRow), absl::string_view(&kind, 1), key);
}

std::string IndexEnd(uint64_t range_id) { return RangeRowKey(range_id, kLabelIndexRow + 1); }

std::string KeyAbove(absl::string_view key) { return std::string(key) + '\0'; }

absl::string_view SeriesKeysEnd(const RangeScope& scope) {
  return scope.end.empty() ? kJournalStart : std::min(scope.end, kJournalStart);
}

// The views are valid until the iterator moves.
struct StoredPage {
  absl::string_view from;
  absl::string_view end;
  LabelPage series;
};

// Finds the first page that ends behind the key. It covers the key only if it begins there or
// before.
absl::StatusOr<std::optional<StoredPage>> SeekPage(uint64_t range_id, absl::string_view key,
                                                   EngineIterator* rows) {
  const std::string prefix = IndexKey(range_id, kIndexPage);
  // A walk usually goes on where its last page ends.
  if (rows->Valid() && rows->key() == prefix + std::string(key)) {
    rows->Next();
  } else {
    rows->Seek(prefix + KeyAbove(key));
  }
  const absl::string_view value = rows->Valid() ? rows->value() : "";
  if (!rows->status().ok()) return rows->status();
  if (!rows->Valid()) return std::optional<StoredPage>();
  api::CellCursor in(value);
  const absl::string_view from = in.SizedBytes();
  std::optional<LabelPage> series = LabelPage::Open(in.Bytes(in.left()));
  if (!series.has_value()) return DamagedSeriesRow();
  return std::optional(StoredPage{from, rows->key().substr(prefix.size()), *std::move(series)});
}

// It pauses, or it would pass the deleted rows of all later pages too.
std::unique_ptr<EngineIterator> IterateChanged(uint64_t range_id, absl::string_view from,
                                               const Engine& engine) {
  const std::string begin = IndexKey(range_id, kChangedSeries, from);
  auto rows =
      engine.NewPausingIterator(begin, IndexKey(range_id, kChangedSeries + 1), kChangedReadMax);
  rows->Seek(begin);
  return rows;
}

// Lists at most kChangedReadMax series. The iterator only moves forward, so that a page without
// such series costs no seek. Earlier calls must have listed none from `from` on.
absl::StatusOr<std::vector<std::string>> ListChanged(uint64_t range_id, absl::string_view from,
                                                     absl::string_view end, EngineIterator* rows) {
  const std::string first = IndexKey(range_id, kChangedSeries, from);
  const std::string limit = IndexKey(range_id, kChangedSeries, end);
  std::vector<std::string> changed;
  while (changed.size() < kChangedReadMax) {
    const std::string reached = rows->Valid() ? std::string(rows->key()) : rows->paused_at();
    if (reached.empty() && !rows->status().ok()) return rows->status();
    if (reached.empty() || reached >= limit) break;
    if (reached < first || !rows->Valid()) {
      rows->Seek(std::max(reached, first));
    } else {
      changed.push_back(reached.substr(first.size() - from.size()));
      rows->Next();
    }
  }
  return changed;
}

// Sets `*end` to the key of the first series that is left out, if there is one.
absl::StatusOr<std::vector<std::string>> ListStoredSeries(const RangeScope& scope,
                                                          absl::string_view from, size_t series_max,
                                                          const IndexedBatch& batch,
                                                          std::string* end) {
  const std::string end_key = DataKey(scope.collection_id, *end);
  std::vector<std::string> series;
  size_t bytes = 0;
  for (std::optional<std::string> next(from); next.has_value();) {
    const std::string begin = DataKey(scope.collection_id, *std::exchange(next, std::nullopt));
    int passed = 0;
    const auto visit = [&](absl::string_view data_key, absl::string_view, uint64_t) {
      const absl::string_view key = UserKeyOf(data_key);
      if (!series.empty() && absl::StartsWith(key, series.back())) {
        if (++passed == kPassedRowsMax) next = SeriesEnd(series.back());
        return !next.has_value();
      }
      passed = 0;
      const absl::string_view found = SeriesOf(key);
      if (series.size() >= series_max || bytes >= kIndexedKeyBytesMax) {
        *end = std::string(found);
        return false;
      }
      bytes += series.emplace_back(found).size();
      return !found.empty();
    };
    if (begin >= end_key) break;
    if (absl::Status status = batch.ForEachHeadWhile(begin, end_key, visit); !status.ok())
      return status;
  }
  if (end->empty() || (!series.empty() && series.back().empty())) return DamagedSeriesRow();
  return series;
}

}  // namespace

absl::Status NoteChangedSeries(const RangeScope& scope, const std::vector<std::string>& series,
                               IndexedBatch* batch) {
  if (series.empty()) return absl::OkStatus();
  const auto exists = batch->Get(IndexKey(scope.range_id, kIndexExists));
  if (!exists.ok() || !exists->has_value()) return exists.status();
  for (const std::string& key : series)
    batch->Put(IndexKey(scope.range_id, kChangedSeries, key), "\1");
  return absl::OkStatus();
}

absl::StatusOr<std::string> WriteIndexPage(const RangeScope& scope, absl::string_view from,
                                           uint32_t series_max, IndexedBatch* batch) {
  const uint64_t id = scope.range_id;
  std::string end(SeriesKeysEnd(scope));
  from = std::max(from, scope.start);
  if (from >= end) return std::string();
  const auto series = ListStoredSeries(
      scope, from, std::clamp<size_t>(series_max, 1, LabelPage::kSeriesMax), *batch, &end);
  if (!series.ok()) return series.status();
  // An older page that ends behind this one stays, and is no longer found for these keys.
  std::vector<std::string> outdated;
  const auto note = [&outdated](absl::string_view key, absl::string_view, uint64_t) {
    outdated.emplace_back(key);
    return true;
  };
  absl::Status status = batch->ForEachHeadWhile(IndexKey(id, kChangedSeries, from),
                                                IndexKey(id, kChangedSeries, end), note);
  // A query would have to pass each single deletion.
  if (outdated.size() > kPassedRowsMax) {
    outdated.clear();
    batch->DeleteRange(IndexKey(id, kChangedSeries, from), IndexKey(id, kChangedSeries, end));
  }
  status.Update(batch->ForEachHeadWhile(IndexKey(id, kIndexPage, KeyAbove(from)),
                                        IndexKey(id, kIndexPage, KeyAbove(end)), note));
  if (!status.ok()) return status;
  for (std::string& key : outdated) batch->Delete(std::move(key));
  std::string row;
  AppendVarint(from.size(), &row);
  absl::StrAppend(
      &row, from,
      LabelPage::Encode(std::vector<absl::string_view>(series->begin(), series->end())));
  batch->Put(IndexKey(id, kIndexPage, end), std::move(row));
  batch->Put(IndexKey(id, kIndexExists), "\1");
  return end == SeriesKeysEnd(scope) ? std::string() : end;
}

absl::Status DropLabelIndex(uint64_t range_id, IndexedBatch* batch) {
  const std::string first = IndexKey(range_id, kIndexExists);
  const auto exists = batch->Get(first);
  if (exists.ok() && exists->has_value()) batch->DeleteRange(first, IndexEnd(range_id));
  return exists.status();
}

absl::Status FindIndexGap(const RangeScope& scope, const storage::v1::TimeseriesRead& read,
                          const Engine& engine, storage::v1::TimeseriesPage* page) {
  const uint64_t id = scope.range_id;
  const auto rows = engine.NewIterator(IndexKey(id, kIndexExists), IndexEnd(id));
  std::string key(std::max<absl::string_view>(read.start(), scope.start));
  const auto changed_rows = IterateChanged(id, key, engine);
  for (uint64_t steps = 0; key < SeriesKeysEnd(scope);) {
    if (steps > read.steps_max()) {
      page->set_resume_key(key);
      break;
    }
    const auto found = SeekPage(id, key, rows.get());
    if (!found.ok()) return found.status();
    if (found->has_value() && (*found)->from <= key) {
      const size_t listed = (*found)->series.size();
      std::string end((*found)->end);
      const auto changed = ListChanged(id, key, end, changed_rows.get());
      if (!changed.ok()) return changed.status();
      steps += kIndexPageSteps + changed->size();
      if (changed->size() <= std::max(listed, kChangedShare) / kChangedShare &&
          changed->size() < kChangedReadMax) {
        key = std::move(end);
        continue;
      }
    }
    page->add_rows()->set_key(key);
    break;
  }
  return absl::OkStatus();
}

absl::Status LabelIndexReader::Skip(absl::string_view end, uint64_t steps_max, std::string* key,
                                    uint64_t* steps) {
  do {
    if (!Knows(*key)) {
      if (absl::Status status = Load(*key, steps); !status.ok()) return status;
    }
    if (!is_covered_) break;
    const auto next = std::lower_bound(candidates_.begin(), candidates_.end(), *key);
    *key = next == candidates_.end() ? until_ : *next;
  } while (!Knows(*key) && *key < end && *steps < steps_max);
  return absl::OkStatus();
}

absl::Status LabelIndexReader::Load(const std::string& key, uint64_t* steps) {
  const uint64_t id = scope_.range_id;
  if (rows_ == nullptr) rows_ = engine_.NewIterator(IndexKey(id, kIndexExists), IndexEnd(id));
  const auto found = SeekPage(id, key, rows_.get());
  if (!found.ok()) return found.status();
  *steps += kIndexPageSteps;
  is_covered_ = found->has_value() && (*found)->from <= key;
  if (!is_covered_) {
    until_ = found->has_value() ? std::string(std::min((*found)->from, (*found)->end)) : "\xff\xff";
    return absl::OkStatus();
  }
  const StoredPage& page = **found;
  until_ = std::string(page.end);
  candidates_.clear();
  const std::vector<uint16_t> places = page.series.Select(&filter_);
  *steps += filter_.steps() + places.size() / 4;
  for (const uint16_t place : places) candidates_.push_back(page.series.SeriesAt(place));

  if (changed_rows_ == nullptr) changed_rows_ = IterateChanged(id, key, engine_);
  auto changed = ListChanged(id, key, until_, changed_rows_.get());
  if (!changed.ok()) return changed.status();
  if (changed->size() == kChangedReadMax) until_ = SeriesEnd(changed->back());
  std::string unused;
  for (std::string& series : *changed) {
    if (filter_.Admits(series, &unused)) candidates_.push_back(std::move(series));
    *steps += 1 + filter_.steps();
  }
  std::erase_if(candidates_, [this](const std::string& series) { return series >= until_; });
  if (!changed->empty()) std::sort(candidates_.begin(), candidates_.end());
  return absl::OkStatus();
}

}  // namespace rasputin::kv
