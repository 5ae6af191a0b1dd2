// See row_writer.h.

#include "kv/history/row_writer.h"

#include <glog/logging.h>

#include <algorithm>

#include "api/base/random/splitmix64.h"
#include "kv/history/change_index.h"
#include "kv/history/change_sink.h"
#include "kv/history/garbage_forecast.h"
#include "kv/history/window.h"
#include "kv/history/window_state.h"
#include "kv/range_state/read_sets.h"

namespace rasputin::kv {
namespace {

// The deletions of ordinary clients do not cost a range its history while a disk is briefly full.
constexpr uint64_t kFrugalBytesMax = 1 << 20;

enum class Space : uint8_t { kHistory, kData };

// Notes a new row that becomes garbage when the horizon reaches `end`. The bound in the window row
// is rounded up, so that few commands have to write it.
void NoteEnding(const RangeScope& scope, Space space, uint64_t end, uint64_t horizon,
                uint64_t row_bytes, IndexedBatch* batch) {
  WindowState& state = scope.window->Edit();
  const bool is_data = space == Space::kData;
  GarbageForecast& forecast = is_data ? state.data : state.history;
  const uint64_t bound = is_data ? state.row.expiring_until() : state.row.history_until();
  if (bound == 0) {  // This is the only row that ends, so no pass has to look for others.
    forecast.Reset();
    forecast.Complete(scope.floor);
  }
  forecast.AddEnding(end, horizon, StepsOf(row_bytes));
  state.steps_written += StepsOf(row_bytes);
  if (end <= bound) return;
  if (is_data) {
    state.row.set_expiring_until(RoundUpEnd(end, horizon));
  } else {
    state.row.set_history_until(RoundUpEnd(end, horizon));
  }
  scope.window->Save(scope.range_id, batch);
}

ExpiryQueue* ExpiriesOf(const RangeScope& scope) {
  WindowState* const state = scope.window->state();
  return state->expiries.has_value() ? &*state->expiries : nullptr;
}

}  // namespace

bool MayKeepTooMuch(const RangeScope& scope, uint64_t command_version, uint64_t keys) {
  constexpr uint64_t kLargeValueBytes = 4 << 20;
  return keys > kKeptBytesMax / kLargeValueBytes && scope.window != nullptr &&
         scope.window->IsOpen(command_version);
}

void GiveUpHistory(const RangeScope& scope, uint64_t command_version, IndexedBatch* batch) {
  scope.window->Edit().row.set_since(std::max(HorizonOf(scope), command_version));
  scope.window->Save(scope.range_id, batch);
}

RowWriter::RowWriter(const RangeScope& scope, uint64_t command_version, IndexedBatch* batch,
                     uint64_t attempt)
    : scope_(scope),
      command_version_(command_version),
      batch_(batch),
      keeps_history_(scope.window != nullptr && scope.window->IsOpen(command_version)),
      indexes_(keeps_history_ && scope.window->indexed_since() != 0),
      attempt_(indexes_ ? attempt : 0),
      horizon_(keeps_history_ ? scope.window->Horizon(command_version) : command_version) {}

void RowWriter::MindFullDisk() {
  storage::v1::Window& row = scope_.window->Edit().row;
  if (!scope_.frugal && row.frugal_bytes() == 0) return;
  row.set_frugal_bytes(scope_.frugal ? row.frugal_bytes() + kept_bytes_ : 0);
  if (row.frugal_bytes() > kFrugalBytesMax) {
    horizon_ = std::max(horizon_, command_version_);
    row.set_since(horizon_);
  }
  scope_.window->Save(scope_.range_id, batch_);
}

RowWriter::~RowWriter() {
  if (kept_bytes_ > 0) MindFullDisk();
  for (auto next = changes_.begin(); next != changes_.end();) {
    const uint64_t version = next->first.first;
    ChangeIndexRow index(scope_.range_id, version);
    for (; next != changes_.end() && next->first.first == version; ++next) {
      const std::string& key = next->first.second;
      if (Finish(key, version, std::move(next->second)) && indexes_) index.Add(key);
    }
    if (index.empty() || version <= horizon_) continue;
    NoteEnding(scope_, Space::kHistory, version, horizon_, /*row_bytes=*/0, batch_);
    index.Write(batch_);
  }
}

uint64_t RowWriter::TransactionAt(uint64_t version) const {
  return attempt_ == 0 ? 0 : api::SplitMix64(api::SplitMix64(attempt_) ^ version) | 1;
}

RowHeader RowWriter::Complete(RowHeader header) const {
  if (header.ExpiredAt(header.version)) header.expires = header.version + 1;
  header.transaction = TransactionAt(header.version);
  return header;
}

absl::Status RowWriter::Put(absl::string_view key, RowHeader header, absl::string_view payload) {
  header = Complete(header);
  std::string row = EncodeRowHeader(header, payload.size());
  row.append(payload.data(), payload.size());
  return PutRow(key, header, std::move(row));
}

absl::Status RowWriter::Put(absl::string_view key, RowHeader header, const CordBytes& bytes,
                            ByteSpan payload) {
  header = Complete(header);
  std::string row = EncodeRowHeader(header, payload.size);
  bytes.AppendTo(payload, &row);
  return PutRow(key, header, std::move(row));
}

absl::Status RowWriter::PutRow(absl::string_view key, const RowHeader& header, std::string row) {
  if (keeps_history_ || scope_.changes != nullptr) {
    if (absl::Status status = Record(key, header.version, row); !status.ok()) return status;
  }
  if (header.expires != 0) {
    NoteRemoval();
    if (scope_.window != nullptr) {
      // A late resolve may write a row that has expired, behind a pass that is under way.
      const uint64_t bound = indexes_ ? command_version_ : horizon_;
      const uint64_t end = std::max(header.expires, bound + 1);
      NoteEnding(scope_, Space::kData, end, bound, key.size() + row.size(), batch_);
      if (ExpiryQueue* queue = ExpiriesOf(scope_)) queue->Add(header.expires, key, row.size());
    }
  }
  if (scope_.read_sets != nullptr) scope_.read_sets->OnWrite(key);
  batch_->Put(DataKey(scope_.collection_id, key), std::move(row));
  return absl::OkStatus();
}

absl::StatusOr<std::optional<OwnedRow>> RowWriter::Delete(absl::string_view key, uint64_t version,
                                                          uint64_t needed_bytes) {
  absl::StatusOr<std::optional<OwnedRow>> row = reader_.Read(key, version, needed_bytes);
  if (!row.ok() || !row->has_value()) return row;
  if (absl::Status status = Remove(key, version); !status.ok()) return status;
  return row;
}

absl::Status RowWriter::Remove(absl::string_view key, uint64_t version) {
  if (absl::Status status = Record(key, version, ""); !status.ok()) return status;
  NoteRemoval();
  if (scope_.read_sets != nullptr) scope_.read_sets->OnWrite(key);
  batch_->Delete(DataKey(scope_.collection_id, key));
  return absl::OkStatus();
}

absl::Status RowWriter::Record(absl::string_view key, uint64_t version, absl::string_view after) {
  if (!keeps_history_) {
    Report(key, version, after, /*before=*/"");
    return absl::OkStatus();
  }
  const auto [place, is_first] = changes_.try_emplace({version, std::string(key)});
  NetChange& change = place->second;
  if (is_first) {
    // An expired row counts too, because a read at an earlier version still sees it.
    absl::StatusOr<std::optional<OwnedRow>> before = ReadRow(scope_, key, 0, *batch_);
    if (!before.ok()) {
      changes_.erase(place);
      return before.status();
    }
    change.before = *std::move(before);
    if (change.before.has_value()) {
      kept_bytes_ += change.before->bytes.size();
      if (ExpiryQueue* queue = ExpiriesOf(scope_)) queue->Remove(change.before->expires, key);
    }
  }
  change.deletes = after.empty();
  if (scope_.changes != nullptr) change.after = std::string(after);
  return absl::OkStatus();
}

bool RowWriter::Finish(absl::string_view key, uint64_t version, NetChange change) {
  std::optional<OwnedRow>& before = change.before;
  // [T-123] Where expiries are logged, subscribers have a row until a change takes it from them.
  const bool existed = before.has_value() && (indexes_ || !before->ExpiredAt(version));
  const bool is_seen = existed || !change.deletes;
  if (is_seen) Report(key, version, change.after, before ? before->bytes : absl::string_view());
  // The version of a resolve may lie below the horizon, where nobody can read the old value.
  if (!before.has_value() || version <= horizon_ || (!indexes_ && before->ExpiredAt(horizon_)))
    return is_seen;
  if (existed && change.deletes) MarkDeleted(&before->bytes, TransactionAt(version));
  NoteEnding(scope_, Space::kHistory, version, horizon_, key.size() + before->bytes.size(), batch_);
  batch_->Put(HistoryKey(scope_.collection_id, key, version), std::move(before->bytes));
  return is_seen;
}

void RowWriter::Report(absl::string_view key, uint64_t version, absl::string_view after,
                       absl::string_view before) const {
  if (scope_.changes == nullptr) return;
  RowView row;
  row.version = version;
  row.transaction = TransactionAt(version);
  if (!after.empty()) CHECK(DecodeRow(after, &row).ok());
  scope_.changes->OnChange(key, row, /*deleted=*/after.empty(), before);
}

void RowWriter::NoteRemoval() const {
  if (scope_.removal_version == nullptr) return;
  *scope_.removal_version = std::max(*scope_.removal_version, command_version_);
}

}  // namespace rasputin::kv
