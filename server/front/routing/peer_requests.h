// Sends requests to other stores, and remembers each until it is answered, lost or given up.
//
// A request is an attempt of a call, an inquiry about one, a request that is relayed for
// another front end, or a probe. An attempt stays until its call gives it up, and the others
// expire. The class is not responsible for what a reply means. It is deterministic and not
// thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ROUTING_PEER_REQUESTS_H_
#define RASPUTIN_SERVER_FRONT_ROUTING_PEER_REQUESTS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "server/front/ports/ports.h"
#include "server/front/routing/id_sequence.h"
#include "server/front/routing/peer_reach.h"

namespace rasputin::server {

class PeerRequests {
 public:
  struct Sent {
    bool is_attempt() const { return call_id != 0 && inquires_about == 0; }
    bool is_relayed() const { return relay_from.IsSet(); }

    uint64_t id = 0;
    StoreId peer;
    uint64_t call_id = 0;
    uint64_t inquires_about = 0;  // An inquiry for the call names the id of its attempt.
    // A relayed request has come from this store with this id.
    StoreId relay_from;
    uint64_t relay_id = 0;
    RangeId range;       // It is set if a relayed request is meant for this range's leader.
    Instant expires_at;  // An attempt does not use it.
  };

  // A probe is awaited for `probe_wait`. All pointers must outlive the object.
  PeerRequests(Duration probe_wait, PeerPort* port, PeerReach* reach, IdSequence* ids)
      : probe_wait_(probe_wait), port_(port), reach_(reach), ids_(ids) {}

  // `request.id` must be a new id of the sequence. Returns false if nothing was sent.
  bool SendAttempt(StoreId to, uint64_t call_id, ForwardRequest&& request);
  // Sends the request of `from` on, under a new id. Returns false if `to` is unreachable.
  bool Relay(const ClockReading& now, StoreId from, StoreId to, Instant deadline,
             ForwardRequest request);
  // Asks whether the attempt will still be answered. Does nothing if the peer cannot be asked.
  void Inquire(const ClockReading& now, uint64_t attempt_id);
  // Passes an inquiry of `from` on to the store to which its request `about` was relayed. Returns
  // false if there is no such request, or if that store cannot be asked.
  bool RelayInquiry(const ClockReading& now, StoreId from, uint64_t inquiry_id, uint64_t about);
  // Sends a cheap request to find out whether the peer answers.
  void Probe(const ClockReading& now, StoreId peer);
  // Probes a silent peer, unless it was probed recently.
  void ProbeIfDue(const ClockReading& now, StoreId peer) {
    if (reach_->ProbeDue(now.boot, peer)) Probe(now, peer);
  }

  // Forgets the attempt, if there is one with this id.
  void GiveUp(uint64_t attempt_id);
  // Removes the request that a reply belongs to, and notes that its peer answers. Returns nullopt
  // if no request with this id waits for `from`.
  std::optional<Sent> TakeAnswered(const ClockReading& now, StoreId from, uint64_t id);
  // Removes all requests that wait for the peer, and returns them in the order of their ids.
  std::vector<Sent> TakeAllTo(StoreId peer);
  // Does the same with those relayed to the leaders of `ranges`, unless their peer is `alive`.
  std::vector<Sent> TakeRelayedToLost(const std::set<RangeId>& ranges,
                                      const std::vector<StoreId>& alive);
  // Forgets the relayed requests and probes that have timed out. Returns true if there were any.
  bool Expire(const ClockReading& now);
  Instant NextDeadline() const { return due_.empty() ? Instant::max() : due_.begin()->first; }

 private:
  bool Send(const Sent& sent, ForwardRequest&& request);
  // `inquiry` says whom the answer is for.
  bool SendInquiry(const ClockReading& now, const Sent& about, Sent inquiry);
  template <typename Predicate>
  std::vector<Sent> TakeIf(const Predicate& is_wanted);
  Sent Take(std::map<uint64_t, Sent>::iterator entry);

  const Duration probe_wait_;
  PeerPort* const port_;
  PeerReach* const reach_;
  IdSequence* const ids_;
  std::map<uint64_t, Sent> sent_;
  // Leads from the origin and its id of each relayed request to the id in `sent_`.
  std::map<std::pair<StoreId, uint64_t>, uint64_t> relayed_;
  // It has one entry for each request in `sent_` that is no attempt.
  std::set<std::pair<Instant, uint64_t>> due_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ROUTING_PEER_REQUESTS_H_
