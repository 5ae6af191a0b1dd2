// Decides when to retry a batch that the engine refused, and how large batches may be.
//
// An engine that is behind throttles writers to a rate of bytes, so a retry in every turn would be
// wasted. The retry waits twice the time that the batch takes at that rate, and later batches are
// smaller. The class is a plain value.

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
  static constexpr consensus::Duration kPauseMin = std::chrono::milliseconds(10);
  static constexpr consensus::Duration kPauseMax = std::chrono::seconds(10);

  // A batch was refused, and is not written yet.
  bool stalled() const { return stalled_; }
  // Returns when the batch may be retried. The instant is in the past if nothing was refused.
  consensus::Instant retry_at() const { return retry_at_; }
  // Returns the size at which a batch is full.
  uint64_t bytes_max() const { return bytes_max_; }

  // The engine refused a batch of `bytes`. `bytes_per_second` is its current rate. A rate of 0
  // means that it has stopped writes until it catches up, and then a retry costs nothing.
  void OnRefused(consensus::Instant now, uint64_t bytes, uint64_t bytes_per_second) {
    stalled_ = true;
    retry_at_ = now + kPauseMin;
    if (bytes_per_second > 0) {
      const double seconds =
          2.0 * static_cast<double>(bytes) / static_cast<double>(bytes_per_second);
      retry_at_ += std::min(kPauseMax, std::chrono::duration_cast<consensus::Duration>(
                                           std::chrono::duration<double>(std::min(seconds, 60.0))));
    }
    bytes_max_ = std::max(bytes_max_ / 4, kBytesMin);
  }
  void OnWritten() {
    // The refused batch still had the old size, so its success is no reason to raise the limit.
    if (!stalled_) bytes_max_ = std::min(bytes_max_ + bytes_max_ / 8, kBytesMax);
    stalled_ = false;
  }

 private:
  bool stalled_ = false;
  consensus::Instant retry_at_ = consensus::Instant::min();
  uint64_t bytes_max_ = kBytesMax;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TURN_WRITE_PACER_H_
