// Lets the calls of keyspaces outlast a range that is busy, but not one that is down [E-10].
//
// etcd's clients do not try again after "too many requests", so the dispatcher does that for them.
// This class moves their deadlines. It is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ROUTING_PATIENCE_H_
#define RASPUTIN_SERVER_FRONT_ROUTING_PATIENCE_H_

#include "api/route/router.h"
#include "server/front/ports/ports.h"
#include "server/front/routing/peer_reach.h"
#include "server/front/routing/range_call.h"

namespace rasputin::server {

// Returns whether a keyspace has refused the call only for the moment.
bool IsCrowdedOut(const RangeCall& call, const range::Response& response);
// Gives such a refusal a short pause, and makes it a timeout. If no time is left for another
// attempt, the call has then timed out, and was not refused.
range::Response AsShortWait(range::Response response);

class Patience {
 public:
  // All pointers must outlive the object.
  Patience(const api::Router* router, const StorePort* store, const PeerReach* reach)
      : router_(router), store_(store), reach_(reach) {}

  // Bounds the patience of a new call that has RangeCall::patient_until, and gives the attempts of
  // a large one more time.
  static void Begin(const ClockReading& now, RangeCall* call);
  // Moves a deadline that is near, as far as RangeCall::patient_until allows. `seems_busy` says
  // that the last attempt met silence or a full queue.
  void Prolong(const ClockReading& now, bool seems_busy, RangeCall* call) const;

 private:
  bool SeemsLed(const ClockReading& now, bool seems_busy, const RangeCall& call) const;

  const api::Router* const router_;
  const StorePort* const store_;
  const PeerReach* const reach_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ROUTING_PATIENCE_H_
