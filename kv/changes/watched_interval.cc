// See watched_interval.h.

#include "kv/changes/watched_interval.h"

#include <algorithm>
#include <utility>

#include "absl/status/statusor.h"
#include "kv/changes/row_slice.h"
#include "kv/collection_type.h"
#include "kv/history/window.h"

namespace rasputin::kv {

WatchedInterval::WatchedInterval(const RangeScope& scope, absl::string_view start,
                                 absl::string_view end)
    : span_(DataSpan(scope.collection_id, start, end)),
      is_one_key_(span_.end == span_.begin + '\0') {
  BeginSearch(scope);
}

void WatchedInterval::BeginSearch(const RangeScope& scope) {
  unsearched_ = span_;
  may_be_swept_ = scope.window != nullptr && !scope.window->empty();
  if (!is_one_key_) NoteRemovals(scope);
}

void WatchedInterval::NoteRemovals(const RangeScope& scope) {
  const uint64_t* removal = scope.removal_version;
  changed_at_ = std::max(changed_at_, removal == nullptr ? scope.floor : *removal);
}

void WatchedInterval::OnChange(const RowHeader& row) {
  changed_at_ = std::max(changed_at_, row.version);
  if (is_one_key_) next_expiry_ = kNever;
  if (row.expires != 0) next_expiry_ = std::min(next_expiry_, row.expires);
}

absl::Status WatchedInterval::NoteRow(const RangeScope& scope, absl::string_view bytes) {
  RowView row;
  if (absl::Status status = DecodeRow(bytes, &row); !status.ok()) return status;
  if (row.ExpiredAt(scope.floor)) {
    changed_at_ = std::max(changed_at_, row.expires);
  } else {
    OnChange(row);
  }
  return absl::OkStatus();
}

absl::Status WatchedInterval::ReadKey(const RangeScope& scope, const Engine& engine,
                                      int64_t* steps) {
  const absl::StatusOr<std::optional<ValueHead>> row = engine.GetHead(span_.begin);
  if (!row.ok()) return row.status();
  unsearched_.reset();
  *steps -= kSeekSteps +
            StepsOfBytes(row->has_value() && !(*row)->checksum.has_value() ? (*row)->size : 0);
  if (row->has_value()) return NoteRow(scope, (*row)->bytes);
  NoteRemovals(scope);
  return absl::OkStatus();
}

absl::Status WatchedInterval::Update(const RangeScope& scope, const Engine& engine,
                                     int64_t* steps) {
  if (next_expiry_ <= scope.floor) {
    changed_at_ = std::max(changed_at_, std::exchange(next_expiry_, kNever));
    if (!is_one_key_) BeginSearch(scope);
  }
  if (!searching()) return absl::OkStatus();
  if (is_one_key_) return ReadKey(scope, engine, steps);
  if (may_be_swept_) NoteRemovals(scope);
  RowSlice rows(engine, &*unsearched_, steps);
  for (; rows.Valid(); rows.Next()) {
    if (RoleOfRow(scope.item_type, UserKeyOf(rows.key())) == RowRole::kHidden) continue;
    if (absl::Status status = NoteRow(scope, rows.value_head()); !status.ok()) return status;
  }
  const absl::StatusOr<bool> done = rows.Finish();
  if (done.value_or(false)) unsearched_.reset();
  return done.status();
}

}  // namespace rasputin::kv
