// Decides when to retry a batch that the engine refused, and how large batches may be.
//
// Batches are smaller for a while after a stall. The class is a plain value.

#ifndef RASPUTIN_RANGE_TURN_WRITE_PACER_H_
#define RASPUTIN_RANGE_TURN_WRITE_PACER_H_

#include <algorithm>
#include <cstdint>

#include "consensus/core/types.h"

namespace rasputin::range {

class WritePacer {
 public:
  static constexpr uint64_t kBytesMax = 4 << 20;
  static constexpr uint64_t kBytesMin = 64 << 10;
  static constexpr consensus::Duration kPause = std::chrono::milliseconds(10);

  // A batch was refused, and is not written yet.
  bool stalled() const { return stalled_; }
  // Returns when the batch may be retried. The instant is in the past if nothing was refused.
  consensus::Instant retry_at() const { return retry_at_; }
  // Returns the size at which a batch is full.
  uint64_t bytes_max() const { return bytes_max_; }

  void OnRefused(consensus::Instant now) {
    if (!stalled_) stalled_at_ = now;
    stalled_ = true;
    // An attempt may copy the whole batch, so a long stall gets fewer.
    retry_at_ = now + std::clamp((now - stalled_at_) / 8, kPause, 20 * kPause);
    bytes_max_ = std::max(bytes_max_ / 4, kBytesMin);
  }
  void OnWritten() {
    // The refused batch still had the old size, so its success is no reason to raise the limit.
    if (!stalled_) bytes_max_ = std::min(bytes_max_ + bytes_max_ / 8, kBytesMax);
    stalled_ = false;
  }

 private:
  bool stalled_ = false;
  consensus::Instant stalled_at_{};
  consensus::Instant retry_at_ = consensus::Instant::min();
  uint64_t bytes_max_ = kBytesMax;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TURN_WRITE_PACER_H_
