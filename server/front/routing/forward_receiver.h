// Serves what other front ends forward to this store, and relays it if another store leads [H-16].
//
// A reply travels back along the path of its request. Only the origin retries, never a relay,
// because the origin alone knows all earlier attempts. No request travels more than
// api::kHopsMax hops. The class is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ROUTING_FORWARD_RECEIVER_H_
#define RASPUTIN_SERVER_FRONT_ROUTING_FORWARD_RECEIVER_H_

#include "api/route/router.h"
#include "server/front/ports/ports.h"
#include "server/front/routing/local_attempts.h"
#include "server/front/routing/peer_requests.h"
#include "server/front/routing/store_request_handler.h"

namespace rasputin::server {

class ForwardReceiver {
 public:
  // All pointers must outlive the object.
  ForwardReceiver(StoreId self, const api::Router* router, const StorePort* store, PeerPort* port,
                  StoreRequestHandler* handler, LocalAttempts* local, PeerRequests* peers)
      : self_(self),
        router_(router),
        store_(store),
        port_(port),
        handler_(handler),
        local_(local),
        peers_(peers) {}

  void OnForward(const ClockReading& now, StoreId from, ForwardRequest&& request);
  // This store has answered a request that OnForward has submitted.
  void OnLocalAnswer(const ClockReading& now, LocalAttempts::Origin* origin,
                     range::Response response);
  // These two end a relayed request. `was_sent` says whether it may have reached its peer.
  void OnRelayAnswered(const PeerRequests::Sent& relayed, ForwardReply reply);
  void OnRelayBroken(const PeerRequests::Sent& relayed, bool was_sent);

 private:
  void OnInquiry(const ClockReading& now, StoreId from, const ForwardRequest& inquiry);
  bool WorksOn(const ClockReading& now, StoreId from, uint64_t id) const;
  // Answers a store request at once, or relays it.
  void OnStoreRequest(const ClockReading& now, StoreId from, Instant deadline,
                      ForwardRequest request);
  // Adds this node's descriptor for the key to a mismatch answer, if it is newer than the sender's.
  void AddKnownRange(const ForwardRequest& request, range::Response* response) const;

  const StoreId self_;
  const api::Router* const router_;
  const StorePort* const store_;
  PeerPort* const port_;
  StoreRequestHandler* const handler_;
  LocalAttempts* const local_;
  PeerRequests* const peers_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ROUTING_FORWARD_RECEIVER_H_
