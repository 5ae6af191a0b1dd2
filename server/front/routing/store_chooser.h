// Chooses the store to which the next attempt of a call goes.
//
// That is the leader, a near replica, a relay for a store that does not answer [H-16], or the next
// member while no leader is known. The chooser probes the silent stores that it passes over. It is
// not responsible for sending the attempt. It is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ROUTING_STORE_CHOOSER_H_
#define RASPUTIN_SERVER_FRONT_ROUTING_STORE_CHOOSER_H_

#include <cstdint>

#include "api/route/router.h"
#include "server/front/ports/ports.h"
#include "server/front/routing/peer_reach.h"
#include "server/front/routing/peer_requests.h"
#include "server/front/routing/range_call.h"

namespace rasputin::server {

// The way that the attempts of one call have taken.
struct CallRoute {
  StoreId next_hop;            // The store to which the last attempt was sent.
  StoreId destination;         // It differs from `next_hop` if that store is a relay.
  uint32_t members_tried = 0;  // Counts the stores tried while no leader was known.
  bool at_follower = false;    // The last attempt went to a near replica, which may not lead.
  bool needs_leader = false;   // That replica has refused or failed.
};

class StoreChooser {
 public:
  // All pointers must outlive the object.
  StoreChooser(StoreId self, const api::Router* router, PeerReach* reach, PeerRequests* peers)
      : self_(self), router_(router), reach_(reach), peers_(peers) {}

  // Returns the next hop of a call to `range`, and notes its destination in `route`. The result is
  // not set if the range has no known member.
  StoreId ForRange(const ClockReading& now, const RangeCall& call,
                   const range::RangeDescriptor& range, CallRoute* route);
  // Returns where a store request is sent: to its store, or to a relay.
  StoreId ForStoreRequest(const ClockReading& now, const RangeCall& call);
  // Notes that the next hop did not answer, so that later requests take another way.
  void OnSilence(const ClockReading& now, const RangeCall& call, const CallRoute& route);

 private:
  // Returns the store to try in the given attempt while no leader is known.
  StoreId CandidateOf(const range::RangeDescriptor& range, uint32_t attempt) const;

  const StoreId self_;
  const api::Router* const router_;
  PeerReach* const reach_;
  PeerRequests* const peers_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ROUTING_STORE_CHOOSER_H_
