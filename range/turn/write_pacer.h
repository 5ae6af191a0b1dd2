// When an engine that has refused a batch is asked again, and how much a batch may hold. Pure.
//
// RocksDB slows writers down by counting what they want to write, also what it refuses: whoever
// asks again in every turn makes its own wait longer, and a slowdown becomes a stop. So a batch is
// tried again when it has been paid for twice, and what follows is smaller. Plain value.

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
  // When it may be tried again; in the past if nothing was refused.
  consensus::Instant retry_at() const { return retry_at_; }
  // Nothing is added to a batch that holds so much.
  uint64_t bytes_max() const { return bytes_max_; }

  // A batch of `bytes`. `bytes_per_second`: what the engine takes at present; 0: nothing, until it
  // has caught up, and it costs nothing to ask.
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
    // What was refused was as large as ever: only later ones show what is well.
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
