// A token bucket that limits the average rate and the burst of bytes.
//
// An instant before the previous one counts as the previous one. A caller may overdraw the bucket,
// because chunks differ in size, and must then wait until the debt is paid. It is a plain value.

#ifndef RASPUTIN_RANGE_SNAPSHOT_TOKEN_BUCKET_H_
#define RASPUTIN_RANGE_SNAPSHOT_TOKEN_BUCKET_H_

#include <cstdint>

#include "consensus/core/types.h"

namespace rasputin::range {

class TokenBucket {
 public:
  // The bucket starts full. `bytes_per_second` must be positive (CHECK).
  TokenBucket(uint64_t bytes_per_second, uint64_t burst_bytes, consensus::Instant now);

  // The new rate counts from `now` on, and must be positive (CHECK).
  void SetRate(consensus::Instant now, uint64_t bytes_per_second);
  bool MayTake(consensus::Instant now);
  void Take(uint64_t bytes) { tokens_ -= static_cast<double>(bytes); }
  // Returns the instant from which MayTake is true, which may be in the past.
  consensus::Instant NextAt() const;

 private:
  double bytes_per_second_;
  double burst_bytes_;
  double tokens_;
  consensus::Instant filled_at_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_SNAPSHOT_TOKEN_BUCKET_H_
