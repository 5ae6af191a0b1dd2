// Keeps the phases of one request to a range, over all its attempts.
//
// An attempt counts as routing until its store says more. But after a refusal for a lock or for
// overload, it is presumed to wait for the same again. The class is a plain value.

#ifndef RASPUTIN_SERVER_FRONT_ROUTING_REQUEST_PHASES_H_
#define RASPUTIN_SERVER_FRONT_ROUTING_REQUEST_PHASES_H_

#include "consensus/core/types.h"
#include "range/types/phase.h"

namespace rasputin::server {

class RequestPhases {
 public:
  void Begin(consensus::Instant now) { clock_.since = now; }
  void Enter(consensus::Instant now, range::Phase phase) { clock_.Enter(now, phase); }
  // Says in hindsight what the time since the last change or report was spent on. That goes on.
  void Rename(range::Phase phase) { clock_.times.last = phase; }

  void BeginAttempt(consensus::Instant now) {
    const range::Phase last = clock_.times.last;
    const bool goes_on = last == range::Phase::kLocks || last == range::Phase::kAdmission;
    clock_.Enter(now, goes_on ? last : range::Phase::kRouting);
    before_attempt_ = clock_;
  }
  // Takes what the store says of the whole attempt so far. The rest was spent on the way.
  void OnReport(consensus::Instant now, const range::PhaseTimes& attempt) {
    clock_ = before_attempt_;
    clock_.times.AddSpan(now - clock_.since, attempt, range::Phase::kRouting);
    clock_.since = now;
  }

  range::PhaseTimes Read(consensus::Instant now) const { return clock_.Read(now); }

 private:
  range::PhaseClock clock_;
  range::PhaseClock before_attempt_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ROUTING_REQUEST_PHASES_H_
