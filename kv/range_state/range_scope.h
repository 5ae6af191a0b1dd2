// What a command or a read needs to know about its range.
//
// The replica owns all that a scope points to, and makes a scope for each call. For a command, the
// scope includes the pending edits of the batch. For a read, it must agree with the engine.

#ifndef RASPUTIN_KV_RANGE_STATE_RANGE_SCOPE_H_
#define RASPUTIN_KV_RANGE_STATE_RANGE_SCOPE_H_

#include <cstdint>

#include "absl/strings/string_view.h"

namespace rasputin::kv {

class ChangeSink;      // See kv/history/change_sink.h.
class CollectionType;  // See kv/collection_type.h.
class EmptySpans;      // See kv/engine/empty_spans.h.
class LockTable;       // See kv/locks/lock_table.h.
class ReadCache;       // See kv/range_state/read_cache.h.
class ReadSets;        // See kv/range_state/read_sets.h.
class SessionCache;    // See kv/range_state/session_cache.h.
class Window;          // See kv/history/window.h.

struct RangeScope {
  uint64_t range_id = 0;
  uint64_t collection_id = 0;
  // The range has the user keys [start, end). An empty `end` is the end of the collection.
  absl::string_view start{};
  absl::string_view end{};
  // The highest version applied so far. It does not include the command that is being applied.
  uint64_t floor = 0;
  // For a linearizable read, this is the leader's clock as a version [T-24]. It is taken when the
  // read arrives, or else a scan among rows that keep expiring would ask for closes for ever.
  uint64_t clock = 0;
  // Without a window, no history is kept and expired rows stay on disk. A replica always has one.
  Window* window = nullptr;
  LockTable* locks = nullptr;     // This may be null if the range has no locks.
  ChangeSink* changes = nullptr;  // This is null if nobody listens.
  // If this is not null, each command that deletes a row or writes one that expires raises it to
  // its own version [T-16]. Sweeping an expired row raises it to the row's `expires`.
  uint64_t* removal_version = nullptr;
  ReadSets* read_sets = nullptr;  // Commands tell it of their writes and locks. It may be null.
  // The type of a collection whose keys are item keys. It is null if they are plain keys.
  const CollectionType* item_type = nullptr;
  // For a read, these are `passes_max` and `empty` of ScanPage.
  uint64_t scan_passes_max = 0;
  EmptySpans* empty_spans = nullptr;
  ReadCache* read_cache = nullptr;  // Only reads have this. It may be null.
  // Commands keep this up to date, so their batch must not be discarded. It may be null.
  SessionCache* sessions = nullptr;
  // For a command, this is the term of its entry. For a read, it is that of the last applied one.
  uint64_t term = 0;
  bool bounded = false;  // For a command, this is Command::bounded.
  bool frugal = false;   // For a command, this is Command::frugal.
  // [T-70] For a command, these are Command::unconfirmed_ms, and how long after its version its
  // writes are dated.
  uint64_t unconfirmed_ms = 0;
  uint64_t lead_ms = 0;
  // [H-23] A command that can be sliced changes at most about this many keys at once. Replicas may
  // differ in this.
  uint64_t unsliced_keys_max = 2048;
  // A command runs only to load its rows, and its edits are dropped.
  bool is_trial = false;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_RANGE_STATE_RANGE_SCOPE_H_
