// Takes the rows and the window of a range back from the future [T-60].
//
// The result depends only on the rows and the two versions, so all replicas agree. What a payload
// says about time is left to its collection type. An error status means an engine failure or damage
// [H-18].

#ifndef RASPUTIN_KV_HISTORY_REWIND_H_
#define RASPUTIN_KV_HISTORY_REWIND_H_

#include <cstdint>
#include <functional>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "kv/engine/indexed_batch.h"
#include "kv/range_state/range_scope.h"
#include "kv/range_state/slice.h"

namespace rasputin::kv {

// The floor of a range falls from `from` to `to`.
struct Rewind {
  // Moves an end, such as an expiry, that was set in the future. It keeps the time that was left.
  uint64_t End(uint64_t end) const { return end <= to ? end : end <= from ? to : end - from + to; }

  uint64_t from = 0;
  uint64_t to = 0;
};

// Returns whether a row with a version from the future must stay as it is.
using RowFilter = std::function<bool(absl::string_view user_key)>;
// Changes the payload of any other such row.
using PayloadRewinder =
    std::function<absl::Status(absl::string_view user_key, std::string* payload)>;

// Adds a phase that gives the version `rewind.to` to all rows above it. A row that has expired
// stays so. The phase reads the heads of all rows, and carries their last expiry. The range must
// have no locks.
void RewindRows(const RangeScope& scope, const Rewind& rewind, RowFilter stays,
                PayloadRewinder rewind_payload, SlicedWork* work);
// Follows that work, and deletes the history and the protected timestamps.
void RewindWindow(const RangeScope& scope, uint64_t to, uint64_t expiring_until,
                  IndexedBatch* batch);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_HISTORY_REWIND_H_
