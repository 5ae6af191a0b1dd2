// See flush_ahead.h.

#include "range/lifecycle/flush_ahead.h"

#include <chrono>
#include <utility>

#include "absl/status/status.h"

namespace rasputin::range {
namespace {

// An ingest gives up waiting soon if this much is left, and otherwise after this many leases.
constexpr uint64_t kSoonFlushedBytes = 4 << 20;
constexpr int kLeasesOfPatience = 5;
// It never has a turn wait for more than this.
constexpr uint64_t kAwaitedFlushBytesMax = 64 << 20;
// More flushes would only add small tables.
constexpr int kFlushesAheadMax = 3;
constexpr consensus::Duration kFlushLookInterval = std::chrono::milliseconds(2);

}  // namespace

absl::StatusOr<bool> FlushAhead::Waits(consensus::Instant now, consensus::Duration lease,
                                       kv::Engine* engine, uint64_t small_bytes) {
  if (!began_.has_value()) began_ = now;
  const uint64_t unflushed = engine->UnflushedBytes();
  // Only the end of a flush makes the number fall.
  const bool none_runs = unflushed < std::exchange(unflushed_bytes_, unflushed);
  const auto patience = unflushed <= kSoonFlushedBytes ? lease / 4 : kLeasesOfPatience * lease;
  const bool has_waited =
      is_over_ || now >= *began_ + patience || (none_runs && flushes_ >= kFlushesAheadMax);
  if (unflushed <= small_bytes || (has_waited && unflushed <= kAwaitedFlushBytesMax)) {
    is_over_ = true;
    look_at_ = now;
    return false;
  }
  look_at_ = now + kFlushLookInterval;
  if (!none_runs) return true;
  ++flushes_;
  const absl::Status status = engine->StartFlush();
  if (!status.ok() && !absl::IsResourceExhausted(status)) return status;
  return true;
}

}  // namespace rasputin::range
