// Guesses whether one peer has failed, from its silence and from the end of its connections [S-16].
//
// A wrong guess costs at most an election, because no promise ends before its time. The class is a
// value, and is not thread-safe.

#ifndef RASPUTIN_CONSENSUS_LEASE_FAILURE_DETECTOR_H_
#define RASPUTIN_CONSENSUS_LEASE_FAILURE_DETECTOR_H_

#include <algorithm>

#include "consensus/core/types.h"
#include "consensus/lease/timing.h"

namespace rasputin::consensus::lease {

class FailureDetector {
 public:
  // Silence counts only from a question on, because a peer with a stalled disk only answers.
  void OnAsked(Instant now) { asked_at_ = std::min(asked_at_, now); }
  void OnDisconnected(Instant now) { ended_at_ = std::min(ended_at_, now); }
  // A stream is no answer, because it stays open when its process freezes.
  void OnConnected() { ended_at_ = Instant::max(); }
  // Forgets the evidence. Call it when the peer is heard, or when this store could not listen.
  void Reset() { asked_at_ = ended_at_ = Instant::max(); }

  // Returns when the peer counts as failed unless it is heard, or Instant::max().
  Instant FailsAt(const Timing& timing, Duration round_trip) const {
    Instant at = Instant::max();
    if (!timing.fast_failover()) return at;
    if (asked_at_ != Instant::max()) at = asked_at_ + timing.Patience(round_trip);
    if (ended_at_ == Instant::max()) return at;
    return std::min(at, ended_at_ + timing.TimeToReconnect(round_trip));
  }

 private:
  Instant asked_at_ = Instant::max();
  Instant ended_at_ = Instant::max();
};

}  // namespace rasputin::consensus::lease

#endif  // RASPUTIN_CONSENSUS_LEASE_FAILURE_DETECTOR_H_
