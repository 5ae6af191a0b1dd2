// Tracks large answers until the network has taken them, because they cost the server until then.
//
// Without this, a range with many scans would crowd out all others in the sockets: its requests are
// few and small, but its answers are hundreds of megabytes a second, and one thread writes for all.
// An answer counts until its bytes are released, which happens when they were written. It counts
// only for a limited time, so that a client that does not read holds up nobody.
//
// The class is not thread-safe. The bytes may be released in any thread, even after the gauge is
// destroyed.

#ifndef RASPUTIN_SERVER_FRONT_ADMISSION_ANSWER_GAUGE_H_
#define RASPUTIN_SERVER_FRONT_ADMISSION_ANSWER_GAUGE_H_

#include <cstdint>
#include <deque>
#include <memory>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "absl/strings/cord.h"
#include "consensus/core/types.h"

namespace rasputin::server {

class AnswerGauge {
 public:
  // Smaller answers cost too little to be worth watching.
  static constexpr uint64_t kBytesMin = 16 << 10;
  // This is several times what a busy client needs to read its pending answers.
  static constexpr consensus::Duration kWatchDurationMax = std::chrono::milliseconds(100);

  AnswerGauge();
  ~AnswerGauge();

  // Starts to count an answer, and returns the same bytes without a copy. `id` must differ from
  // those of all answers that still count.
  absl::Cord Watch(consensus::Instant now, uint64_t id, const absl::Cord& answer);
  // Returns the ids of answers that were released or have timed out since the last call.
  std::vector<uint64_t> TakeFinished(consensus::Instant now);
  // Returns when the oldest answer times out, or Instant::max() if none counts.
  consensus::Instant due() const;
  size_t counted() const { return counted_.size(); }

 private:
  struct ReleasedIds;
  class Token;

  std::shared_ptr<ReleasedIds> released_;
  absl::flat_hash_set<uint64_t> counted_;
  // Ordered by time. It may include answers that were already released.
  std::deque<std::pair<consensus::Instant, uint64_t>> expiries_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ADMISSION_ANSWER_GAUGE_H_
