// Knows which ranges have long been without a leader, and spaces out the calls that ask for one.
//
// Thousands of calls may wait for a dead range. If each asked for itself, they would take the
// processor from the healthy ranges [T-113]. The class is not responsible for sending the calls or
// for their memory (pending_calls.h). It is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ROUTING_LEADERLESS_RANGES_H_
#define RASPUTIN_SERVER_FRONT_ROUTING_LEADERLESS_RANGES_H_

#include <chrono>
#include <map>

#include "server/front/ports/ports.h"

namespace rasputin::server {

class LeaderlessRanges {
 public:
  // An election is usually over by then.
  static constexpr Duration kDownAfter = std::chrono::seconds(1);
  static constexpr Duration kPollInterval = std::chrono::milliseconds(20);

  // Notes that a call has found no leader. Returns true if the range counts as down.
  bool OnFailure(Instant now, RangeId range);
  // Returns when a call that has just failed at a range that is down may ask again. That is not
  // before `wanted`, and at its `deadline` if other calls ask all the time until then.
  Instant NextPoll(Instant now, RangeId range, Instant wanted, Instant deadline);
  // Notes that a leader has answered. Returns true if calls may be waiting for their polls.
  bool OnLed(RangeId range) { return !ranges_.empty() && Forget(range); }

 private:
  struct Outage {
    Instant began;
    Instant last_failure;
    Instant next_poll = Instant::min();
  };

  bool Forget(RangeId range);

  std::map<RangeId, Outage> ranges_;
  Instant next_sweep_ = Instant::min();
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ROUTING_LEADERLESS_RANGES_H_
