// Sums up what happens to many ranges at once, so that the log does not grow with their number.
//
// It counts changes of leadership and snapshots. It logs the sums once they have rested for a
// second, and every ten seconds while they go on. Counting takes constant time and no lock.
// The class is not thread-safe: it lives inside the event loop.

#ifndef RASPUTIN_SERVER_TELEMETRY_LOGGING_RANGE_DIGEST_H_
#define RASPUTIN_SERVER_TELEMETRY_LOGGING_RANGE_DIGEST_H_

#include <cstdint>
#include <unordered_set>

#include "consensus/core/event.h"
#include "consensus/core/types.h"

namespace rasputin::server {

class RangeDigest {
 public:
  void OnEvent(const consensus::Event& event);
  // This store has no replica of `range` any more.
  void OnRemoved(consensus::RangeId range);
  void OnSnapshotInstalled();
  // Placement, which this store runs, has moved a leadership between any two stores.
  void OnLeadershipBalanced();

  // Logs the sums if they are due. Call it after the methods above, and at NextDeadline.
  void Tick(consensus::Instant now);
  consensus::Instant NextDeadline() const { return due_; }
  // Logs the sums now.
  void Flush();

 private:
  std::unordered_set<uint64_t> led_;  // These ranges are led here with a lease.
  uint64_t led_logged_ = 0;
  // These three count since the last lines.
  uint64_t lost_ = 0;
  uint64_t installed_ = 0;
  uint64_t balanced_ = 0;

  bool changed_ = false;  // Something was counted since the last Tick.
  consensus::Instant due_ = consensus::Instant::max();
  consensus::Instant due_earliest_ = consensus::Instant::min();
  consensus::Instant due_latest_ = consensus::Instant::max();
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_TELEMETRY_LOGGING_RANGE_DIGEST_H_
