// Tracks which stores answer this one, and chooses a relay for a store that does not [H-16].
//
// A store is *silent* from the moment that a request to it times out or cannot be sent, until it
// answers again. The class is not responsible for sending, nor for knowing leaders
// (api/route/router.h). It is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ROUTING_PEER_REACH_H_
#define RASPUTIN_SERVER_FRONT_ROUTING_PEER_REACH_H_

#include <map>
#include <vector>

#include "api/route/router.h"
#include "consensus/core/types.h"
#include "rasputin/type/v1/range.pb.h"

namespace rasputin::server {

using consensus::Duration;
using consensus::Instant;
using consensus::StoreId;

class PeerReach {
 public:
  // `probe_interval` is the shortest time between two probes of a silent store. `router` knows the
  // siblings of this store, and must outlive the object.
  PeerReach(StoreId self, Duration probe_interval, const api::Router* router)
      : self_(self), probe_interval_(probe_interval), router_(router) {}

  // Reports that a direct request to the peer timed out or could not be sent. Returns true if the
  // peer was not silent before.
  bool OnSilent(const Instant& now, StoreId peer);
  // Reports that the peer answered a request, so that both directions work.
  void OnAnswer(const Instant& now, StoreId peer);
  bool Answers(StoreId peer) const { return silent_.count(peer) == 0; }
  // Returns true if the peer is silent and should be probed now. The caller must then probe it.
  bool ProbeDue(const Instant& now, StoreId peer);

  // Returns the store to which a request for `target` is sent. That is the target itself, unless it
  // is silent and another member can relay. The same relay is used until it fails. Members that
  // have answered since the target fell silent are preferred. A sibling shares this store's
  // network, so it relays only if no other member answers.
  StoreId Via(const type::v1::RangeDescriptor& range, StoreId target) const;
  // Reports that `relay` cannot reach `target`, so that the next member is tried.
  void OnRelayRefused(StoreId target, StoreId relay) { failed_relay_[target] = relay; }
  // Reports that `relay` did not answer. Returns true if it was believed to answer until now.
  bool OnRelaySilent(StoreId target, StoreId relay);

 private:
  struct Silence {
    Instant since;
    Instant next_probe;
  };

  // Returns the candidate whose id follows that of the last failed relay, wrapping around. The
  // result is not set if there is no candidate.
  StoreId Next(const std::vector<StoreId>& candidates, StoreId target, const Instant& since) const;

  const StoreId self_;
  const Duration probe_interval_;
  const api::Router* const router_;
  std::map<StoreId, Silence> silent_;
  std::map<StoreId, Instant> answered_;  // The time of each store's last answer.
  std::map<StoreId, StoreId> failed_relay_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ROUTING_PEER_REACH_H_
