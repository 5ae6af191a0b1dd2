// See close.h.

#include "kv/history/close.h"

#include <glog/logging.h>

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "kv/format/key.h"
#include "kv/history/change_index.h"
#include "kv/history/change_sink.h"
#include "kv/history/row_reader.h"
#include "kv/history/row_writer.h"
#include "kv/history/window.h"
#include "kv/history/window_state.h"
#include "kv/locks/lock_table.h"
#include "rasputin/storage/v1/history.pb.h"

namespace rasputin::kv {
namespace {

using storage::v1::Hold;

// A subscriber has this long to come back, and a client to subscribe after its scan.
constexpr uint64_t kReleasedGraceMs = 10'000;
// A range remembers for at least this long that protected timestamps were ended. That outlasts any
// snapshot's promise.
constexpr uint64_t kEndRememberedMs = 12 * 60'000;
// Each deleted span slows the engine's reads a little, so the change index is trimmed rarely.
constexpr uint64_t kTrimPeriodMs = 5 * 60'000;

bool MayYield(const Hold& hold, uint64_t version) {
  return hold.has_readers() && VersionAfter(hold.in_use_until(), kReleasedGraceMs) <= version;
}

// The protected timestamps run out at `version`, and so go with the others that have run out.
void EndHolds(const storage::v1::CloseCommand& close, uint64_t version, storage::v1::Window* row) {
  if (close.end_before() > row->ended_before()) {
    row->set_ended_before(close.end_before());
    row->set_ended_until(std::max(row->ended_until(), VersionAfter(version, kEndRememberedMs)));
  }
  for (Hold& hold : *row->mutable_holds()) {
    const bool is_ended = hold.from() < close.end_before();
    if (is_ended) row->set_ended_until(std::max(row->ended_until(), hold.until()));
    if (is_ended || (close.end_released() && MayYield(hold, version))) hold.set_until(version);
    // The history that is spared for a backup must not keep the journal closed for those who left.
    if (close.end_before() != 0 && close.hold().late_samples() && hold.has_readers() &&
        hold.readers().subscriptions() == 0) {
      hold.set_late_samples(true);
    }
  }
  if (row->ended_until() > version) return;
  row->clear_ended_before();
  row->clear_ended_until();
}

// A protected timestamp of no duration runs out at `version`, and so goes with the others that have
// run out.
void ReplaceHold(const storage::v1::HoldRequest& request, uint64_t floor, uint64_t version,
                 storage::v1::Window* row) {
  auto& holds = *row->mutable_holds();
  const auto found = std::find_if(holds.begin(), holds.end(), [&](const Hold& hold) {
    return hold.holder() == request.holder();
  });
  Hold& hold = found == holds.end() ? *holds.Add() : *found;
  if (hold.until() > version && hold.sequence() > request.sequence()) return;
  hold.set_holder(request.holder());
  hold.set_from(std::max(row->since(), request.from() == 0 ? floor : request.from()));
  hold.set_until(VersionAfter(version, request.duration_ms()));
  hold.set_sequence(request.sequence());
  hold.set_late_samples(request.late_samples());
  if (request.has_readers()) {
    *hold.mutable_readers() = request.readers();
    hold.set_in_use_until(VersionAfter(version, request.in_use_ms()));
  }
  std::sort(holds.pointer_begin(), holds.pointer_end(),
            [](const Hold* a, const Hold* b) { return a->holder() < b->holder(); });
}

void ChangeWindow(const RangeScope& scope, const storage::v1::CloseCommand& close,
                  uint64_t version) {
  storage::v1::Window& row = scope.window->Edit().row;
  // Otherwise a longer retention or a lower hold would promise rows that are gone [T-7].
  row.set_since(scope.window->Horizon(scope.floor));
  row.set_seal(std::max(row.seal(), close.seal()));
  if (close.has_retention()) row.set_retention_ms(close.retention().duration_ms());
  if (close.has_hold()) ReplaceHold(close.hold(), scope.floor, version, &row);
  auto& holds = *row.mutable_holds();
  EndHolds(close, version, &row);
  holds.erase(std::remove_if(holds.begin(), holds.end(),
                             [version](const Hold& hold) { return hold.until() <= version; }),
              holds.end());
  const bool may_index = close.indexes() && scope.item_type == nullptr;
  if (may_index && row.indexed_since() == 0) row.set_indexed_since(version);
}

bool Owns(const RangeScope& scope, absl::string_view engine_key, absl::string_view user_key) {
  return ReadFixed64(engine_key.substr(1)) == scope.collection_id && user_key >= scope.start &&
         (scope.end.empty() || user_key < scope.end);
}

void DeleteOldValues(const RangeScope& scope, const std::string& key, bool with_older,
                     uint64_t horizon, IndexedBatch* batch) {
  std::string user_key;
  uint64_t until = 0;
  if (!DecodeHistoryKey(key, &user_key, &until).ok()) return;
  if (until > horizon || !Owns(scope, key, user_key)) return;
  if (with_older) {
    batch->DeleteRange(HistoryKey(scope.collection_id, user_key, 0),
                       HistoryKey(scope.collection_id, user_key, until + 1));
  } else {
    batch->Delete(key);
  }
}

// Deletes the garbage that forms a span: a whole history, or the start of the change index [T-121].
void DeleteOldChanges(const RangeScope& scope, uint64_t horizon, IndexedBatch* batch) {
  storage::v1::Window& row = scope.window->Edit().row;
  const uint64_t last_end = std::min(row.history_until(), scope.floor);
  if (last_end == 0) return;
  if (last_end <= horizon) {
    batch->DeleteRange(HistoryKey(scope.collection_id, scope.start, 0),
                       HistoryEnd(scope.collection_id, scope.end));
    if (row.indexed_since() != 0) TrimChangeIndex(scope.range_id, batch);
    row.clear_history_until();
  } else if (row.indexed_since() != 0 &&
             VersionAfter(row.indexed_since(), kTrimPeriodMs) <= horizon) {
    TrimChangeIndex(scope.range_id, batch, horizon + 1);
    row.set_indexed_since(horizon);
  }
}

void NoteExpiry(const RangeScope& scope, const RowHeader& row) {
  if (scope.removal_version != nullptr)
    *scope.removal_version = std::max(*scope.removal_version, row.expires);
}

// The row is read again, because the key may have been set since the leader looked.
absl::Status DeleteIfExpired(const RangeScope& scope, absl::string_view key, uint64_t version,
                             RowWriter* writer, IndexedBatch* batch) {
  std::string data_key = DataKey(scope.collection_id, key);
  if (!Owns(scope, data_key, key)) return absl::OkStatus();
  const absl::StatusOr<std::optional<ValueHead>> head = batch->GetHead(data_key);
  if (!head.ok() || !head->has_value()) return head.status();
  RowView row;
  if (absl::Status status = DecodeRow((*head)->bytes, &row); !status.ok()) return status;
  if (!scope.window->Indexes(version)) {
    if (!row.ExpiredAt(scope.window->Horizon(version))) return absl::OkStatus();
    // A subscriber whose protected timestamp has lapsed must not pass this unawares.
    if (scope.changes != nullptr && scope.window->indexed_since() != 0)
      scope.changes->OnChange(key, {{version}, ""}, /*deleted=*/true, (*head)->bytes);
    batch->Delete(std::move(data_key));
    NoteExpiry(scope, row);
    return absl::OkStatus();
  }
  // [T-123] The resolve of a lock may have a lower version, at which the row still lived.
  const bool is_locked = scope.locks != nullptr && scope.locks->BlocksRead(key) != nullptr;
  // [T-64] On a full disk, an expiry must not end the history sooner than it has to.
  const uint64_t bound = scope.frugal ? scope.window->Horizon(version) : version;
  if (row.ExpiredAt(bound) && !is_locked) {
    NoteExpiry(scope, row);
    return writer->Remove(key, version);
  }
  if (row.expires == 0) return absl::OkStatus();
  WindowState& state = scope.window->Edit();
  state.row.set_expiring_until(std::max(state.row.expiring_until(), version + 1));
  if (state.expiries.has_value())
    state.expiries->Add(std::max(row.expires, version + 1), key, (*head)->size);
  return absl::OkStatus();
}

absl::Status DeleteGarbage(const RangeScope& scope, const storage::v1::CloseCommand& close,
                           uint64_t version, IndexedBatch* batch) {
  const storage::v1::Garbage& garbage = close.garbage();
  const uint64_t horizon = scope.window->Horizon(version);
  const std::string data_prefix = DataKey(scope.collection_id, "");
  // For all but subscribers, a row was removed when it expired.
  RangeScope without_removals = scope;
  without_removals.removal_version = nullptr;
  // The writer adds its history rows last, so the deletion of a span cannot take them along.
  RowWriter writer(without_removals, version, batch);
  for (const std::string& key : garbage.rows()) {
    if (key.compare(0, data_prefix.size(), data_prefix) != 0) {
      DeleteOldValues(scope, key, /*with_older=*/false, horizon, batch);
      continue;
    }
    absl::Status status = DeleteIfExpired(scope, UserKeyOf(key), version, &writer, batch);
    if (!status.ok()) return status;
  }
  for (const std::string& key : close.expired()) {
    absl::Status status = DeleteIfExpired(scope, key, version, &writer, batch);
    if (!status.ok()) return status;
  }
  for (const std::string& key : garbage.runs()) {
    DeleteOldValues(scope, key, /*with_older=*/true, horizon, batch);
  }
  storage::v1::Window& row = scope.window->Edit().row;
  if (row.expiring_until() <= garbage.expired_to()) row.clear_expiring_until();
  DeleteOldChanges(scope, horizon, batch);
  return absl::OkStatus();
}

}  // namespace

absl::Cord CloseForReleasedHolds(const RangeScope& scope, uint64_t clock) {
  if (scope.window->empty()) return {};
  const auto& holds = scope.window->state()->row.holds();
  storage::v1::CloseCommand close;
  close.set_end_released(std::any_of(holds.begin(), holds.end(),
                                     [clock](const Hold& hold) { return MayYield(hold, clock); }));
  return absl::Cord(close.SerializeAsString());
}

absl::StatusOr<Outcome> ApplyClose(const RangeScope& scope, const Command& command,
                                   IndexedBatch* batch) {
  CHECK(scope.window != nullptr);
  Outcome outcome;
  storage::v1::CloseCommand close;
  if (!close.ParseFromString(std::string(command.body))) {
    outcome.code = OutcomeCode::kInvalidArgument;
    outcome.message = "the command to close the range does not parse";
    return outcome;
  }
  if (close.end_before() != 0 || close.seal() != 0) scope.window->Edit();
  Window& window = *scope.window;
  const uint64_t floor = std::max(scope.floor, command.version);
  if (close.renames())
    window.SetStart(scope.range_id, {HistoryStart::Cause::kSwapped, floor}, batch);
  if (!window.empty() || close.hold().duration_ms() != 0 || close.retention().duration_ms() != 0) {
    ChangeWindow(scope, close, floor);
    absl::Status status = DeleteGarbage(scope, close, floor, batch);
    if (!status.ok()) return status;
    if (close.has_garbage()) window.Edit().sweep_next = close.garbage().next();
    window.Save(scope.range_id, batch);
  }
  outcome.response = window.Describe(floor);
  if (close.await_locks() && (scope.locks == nullptr || !scope.locks->HasWriteLocks())) {
    storage::v1::CloseResult more;
    more.set_unchanged_since(std::max<uint64_t>(scope.floor, 1));
    outcome.response.Append(more.SerializeAsString());
  }
  return outcome;
}

}  // namespace rasputin::kv
