// Has the engine flush in the background before an ingest.
//
// Engine::Ingest flushes all earlier writes, and its turn waits for that. With a full memtable that
// turn would outlast the leases [S-7]. Each flush ahead leaves only what was written meanwhile.
// The class is not thread-safe.

#ifndef RASPUTIN_RANGE_LIFECYCLE_FLUSH_AHEAD_H_
#define RASPUTIN_RANGE_LIFECYCLE_FLUSH_AHEAD_H_

#include <cstdint>
#include <optional>

#include "absl/status/statusor.h"
#include "consensus/core/types.h"
#include "kv/engine/engine.h"

namespace rasputin::range {

class FlushAhead {
 public:
  // A turn may wait for a flush of this much.
  static constexpr uint64_t kSmallBytes = 1 << 20;

  // Returns true while the ingest should wait. It need not wait for `small_bytes` or less.
  absl::StatusOr<bool> Waits(consensus::Instant now, consensus::Duration lease, kv::Engine* engine,
                             uint64_t small_bytes = kSmallBytes);
  // Returns when to ask again.
  consensus::Instant look_at() const { return look_at_; }

 private:
  std::optional<consensus::Instant> began_;
  consensus::Instant look_at_ = consensus::Instant::min();
  uint64_t unflushed_bytes_ = ~uint64_t{0};  // The engine had this many at the last look.
  int flushes_ = 0;
  bool is_over_ = false;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_LIFECYCLE_FLUSH_AHEAD_H_
