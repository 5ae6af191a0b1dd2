// See rewind.h.

#include "kv/history/rewind.h"

#include <glog/logging.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/status/statusor.h"
#include "kv/format/key.h"
#include "kv/history/change_index.h"
#include "kv/history/window.h"
#include "kv/history/window_state.h"

namespace rasputin::kv {
namespace {

// An expiry that was set before the jump is a true time, and stands unless it has taken effect.
RowHeader RewoundHeader(RowHeader header, const Rewind& rewind) {
  if (header.version > rewind.to || header.expires <= rewind.from)
    header.expires = rewind.End(header.expires);
  header.version = std::min(header.version, rewind.to);
  return header;
}

absl::Status RewindRow(std::string key, const Rewind& rewind, const PayloadRewinder& rewind_payload,
                       const IndexedBatch& rows, EngineBatch* edits) {
  const absl::StatusOr<std::optional<std::string>> stored = rows.Get(key);
  if (!stored.ok()) return stored.status();
  CHECK(stored->has_value());
  RowView row;
  if (absl::Status status = DecodeRow(**stored, &row); !status.ok()) return status;
  std::string payload(row.payload);
  if (row.version > rewind.to) {
    if (absl::Status status = rewind_payload(UserKeyOf(key), &payload); !status.ok()) return status;
  }
  edits->Put(std::move(key), EncodeRowHeader(RewoundHeader(row, rewind), payload.size()) + payload);
  return absl::OkStatus();
}

}  // namespace

void RewindWindow(const RangeScope& scope, uint64_t to, uint64_t expiring_until,
                  IndexedBatch* batch) {
  batch->ForgetRows();  // The cache relies on a floor that only rises.
  batch->DeleteRange(HistoryKey(scope.collection_id, scope.start, 0),
                     HistoryEnd(scope.collection_id, scope.end));
  WindowState& state = scope.window->Edit();
  state.row.set_since(to);
  if (state.row.indexed_since() != 0) {
    TrimChangeIndex(scope.range_id, batch);
    state.row.set_indexed_since(to);
  }
  state.row.clear_holds();
  state.row.clear_ended_before();
  state.row.clear_ended_until();
  state.row.clear_history_until();
  state.row.set_expiring_until(expiring_until);
  state.ForgetRows();
  scope.window->Save(scope.range_id, batch);
}

void RewindRows(const RangeScope& scope, const Rewind& rewind, RowFilter stays,
                PayloadRewinder rewind_payload, SlicedWork* work) {
  CHECK(scope.locks == nullptr && scope.window != nullptr);
  CHECK_LT(rewind.to, rewind.from);
  const KeySpan span{
      DataKey(scope.collection_id, scope.start),
      scope.end.empty() ? DataEnd(scope.collection_id) : DataKey(scope.collection_id, scope.end)};
  work->spans.push_back(span);
  work->is_idempotent = false;  // A second pass would take a moved expiry for one that has passed.
  work->phases.emplace_back([span, rewind, stays = std::move(stays),
                             change = std::move(rewind_payload)](const IndexedBatch& rows,
                                                                 Slice* slice) {
    absl::StatusOr<Slice::Rows> heads = slice->TakeHeads(rows, span);
    if (!heads.ok()) return heads.status();
    for (auto& [key, head] : *heads) {
      RowView row;
      absl::Status status = DecodeRow(head, &row);
      if (!status.ok()) return status;
      const RowHeader after = RewoundHeader(row, rewind);
      slice->cursor.carried = std::max(slice->cursor.carried, after.expires);
      if ((after.version != row.version || after.expires != row.expires) && !stays(UserKeyOf(key)))
        status = RewindRow(std::move(key), rewind, change, rows, &slice->edits);
      if (!status.ok()) return status;
    }
    return absl::OkStatus();
  });
}

}  // namespace rasputin::kv
