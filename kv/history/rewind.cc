// See rewind.h.

#include "kv/history/rewind.h"

#include <glog/logging.h>

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "kv/format/key.h"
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

absl::Status RewindRow(std::string key, const Rewind& rewind, PayloadRewinder rewind_payload,
                       IndexedBatch* batch) {
  const absl::StatusOr<std::optional<std::string>> stored = batch->Get(key);
  if (!stored.ok()) return stored.status();
  CHECK(stored->has_value());
  RowView row;
  if (absl::Status status = DecodeRow(**stored, &row); !status.ok()) return status;
  std::string payload(row.payload);
  if (row.version > rewind.to) {
    if (absl::Status status = rewind_payload(UserKeyOf(key), &payload); !status.ok()) return status;
  }
  batch->Put(std::move(key), EncodeRowHeader(RewoundHeader(row, rewind), payload.size()) + payload);
  return absl::OkStatus();
}

void RewindWindow(const RangeScope& scope, uint64_t to, uint64_t expiring_until,
                  IndexedBatch* batch) {
  batch->DeleteRange(HistoryKey(scope.collection_id, scope.start, 0),
                     HistoryEnd(scope.collection_id, scope.end));
  WindowState& state = scope.window->Edit();
  state.row.set_since(to);
  state.row.clear_holds();
  state.row.clear_history_until();
  state.row.set_expiring_until(expiring_until);
  state.history.Reset();
  state.data.Reset();
  scope.window->Save(scope.range_id, batch);
}

}  // namespace

absl::Status RewindRows(const RangeScope& scope, const Rewind& rewind, RowFilter stays,
                        PayloadRewinder rewind_payload, IndexedBatch* batch) {
  CHECK(scope.locks == nullptr && scope.window != nullptr);
  CHECK_LT(rewind.to, rewind.from);
  batch->ForgetRows();  // The cache relies on a floor that only rises.
  std::vector<std::string> keys;
  uint64_t expiring_until = 0;
  absl::Status status;
  const auto note = [&](absl::string_view key, absl::string_view head, uint64_t /*size*/) {
    RowView row;
    status = DecodeRow(head, &row);
    if (!status.ok()) return false;
    const RowHeader after = RewoundHeader(row, rewind);
    expiring_until = std::max(expiring_until, after.expires);
    if ((after.version != row.version || after.expires != row.expires) && !stays(UserKeyOf(key)))
      keys.emplace_back(key);
    return true;
  };
  const absl::Status walked = batch->ForEachHeadWhile(
      DataKey(scope.collection_id, scope.start),
      scope.end.empty() ? DataEnd(scope.collection_id) : DataKey(scope.collection_id, scope.end),
      note);
  status.Update(walked);
  for (std::string& key : keys) {
    if (status.ok()) status = RewindRow(std::move(key), rewind, rewind_payload, batch);
  }
  if (status.ok()) RewindWindow(scope, rewind.to, expiring_until, batch);
  return status;
}

}  // namespace rasputin::kv
