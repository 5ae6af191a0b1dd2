// Serves the calls by which nodes get their stores: Init of ClusterService, and Probe, Initialize,
// Bootstrap and Join of PeerService.
//
// Calls of peers arrive on the thread that keeps the leases, which must never wait. So all calls
// except Probe are moved to the scheduler. ClusterInit and the front end do the actual work. The
// class is thread-safe.

#ifndef RASPUTIN_SERVER_NODE_BOOTSTRAP_BOOTSTRAP_SERVICE_H_
#define RASPUTIN_SERVER_NODE_BOOTSTRAP_BOOTSTRAP_SERVICE_H_

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/cord.h"
#include "consensus/core/types.h"
#include "consensus/wire/frame.h"
#include "server/front/ports/ports.h"
#include "server/net/peer/peer_caller.h"
#include "server/net/peer/peer_listener.h"
#include "server/node/bootstrap/cluster_init.h"
#include "server/node/bootstrap/node_info.h"
#include "server/node/storage/local_store.h"
#include "server/os/background/work_scheduler.h"

namespace rasputin::server {

class BootstrapService {
 public:
  using Done = std::function<void(CallResult)>;
  // The functions are called on background threads and may block.
  struct Ports {
    PeerCaller call_peer;
    // Returns whether the store is open and each of its replicas knows a leader.
    std::function<bool()> ranges_have_leaders;
    // Answers the clients that wait for Init.
    std::function<void(const CallResult&)> finish_init;
    // Hands an encoded JoinRequest to the front end, which answers within `timeout`.
    std::function<void(const absl::Cord& request, consensus::Duration timeout, const Done& done)>
        start_join;
    // Returns who has just looked for a store at this node. It may be null.
    std::function<std::optional<consensus::wire::Hello>()> last_greeting{};
    // Returns since when greetings can arrive. It is null if and only if `last_greeting` is.
    std::function<consensus::Instant()> serving_since{};
    // Returns the address of one whose handshake at the peer port has just failed. It may be null.
    std::function<std::optional<std::string>()> last_refused_peer{};
  };

  // `first_replicas` is the number of replicas of each range of a new cluster. The store and the
  // scheduler must outlive this object.
  BootstrapService(const NodeInfo& node, int first_replicas, LocalStore* store,
                   WorkScheduler* scheduler, Ports ports);

  // Starts an initialisation that ends with `finish_init`. Returns false if the scheduler is full.
  bool StartInit();
  // Returns the handlers for the peer port. They refer to this object.
  std::vector<InboundCallMethod> PeerMethods();

  ClusterInit* cluster_init() { return &cluster_init_; }

 private:
  CallResult Init();
  bool AwaitLeaders() const;
  CallResult Initialize();
  void OnBootstrap(const absl::Cord& body, const Done& done);
  void OnJoin(const absl::Cord& body, const Done& done);
  void AnswerInBackground(const Done& done, std::function<CallResult()> work);

  const LocalStore* const store_;
  WorkScheduler* const scheduler_;
  const Ports ports_;
  ClusterInit cluster_init_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_BOOTSTRAP_BOOTSTRAP_SERVICE_H_
