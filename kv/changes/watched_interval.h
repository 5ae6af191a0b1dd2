// Knows a version above which an interval has not changed, and when its next value expires [T-23].
//
// It searches the rows once, and is told of every later change. It needs no history: for earlier
// deletions it takes the range's removal version [T-16]. The class is not thread-safe.

#ifndef RASPUTIN_KV_CHANGES_WATCHED_INTERVAL_H_
#define RASPUTIN_KV_CHANGES_WATCHED_INTERVAL_H_

#include <cstdint>
#include <optional>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "kv/engine/engine.h"
#include "kv/format/key.h"
#include "kv/range_state/range_scope.h"

namespace rasputin::kv {

class WatchedInterval {
 public:
  static constexpr uint64_t kNever = ~uint64_t{0};

  // The user keys [start, end) must lie in the range.
  WatchedInterval(const RangeScope& scope, absl::string_view start, absl::string_view end);

  // Takes a write or a deletion within the interval.
  void OnChange(const RowHeader& row);
  // Takes note of expired values, and searches on for `*steps` (row_slice.h). An error means an
  // engine failure or damage.
  absl::Status Update(const RangeScope& scope, const Engine& engine, int64_t* steps);

  bool is_one_key() const { return is_one_key_; }
  // While this is true, the other two may still leave rows out.
  bool searching() const { return unsearched_.has_value(); }
  // No key was written or deleted above this version, and none has expired.
  uint64_t changed_at() const { return changed_at_; }
  // No value expires between the floor and this version.
  uint64_t next_expiry() const { return next_expiry_; }

 private:
  void BeginSearch(const RangeScope& scope);
  absl::Status ReadKey(const RangeScope& scope, const Engine& engine, int64_t* steps);
  absl::Status NoteRow(const RangeScope& scope, absl::string_view bytes);
  void NoteRemovals(const RangeScope& scope);

  const KeySpan span_;
  const bool is_one_key_;
  std::optional<KeySpan> unsearched_;
  bool may_be_swept_ = false;  // An expired row may vanish before the search reaches it.
  uint64_t changed_at_ = 0;
  uint64_t next_expiry_ = kNever;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_CHANGES_WATCHED_INTERVAL_H_
