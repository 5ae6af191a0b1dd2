// Makes one attempt to join a running cluster, by asking the seeds for a store id.
//
// The caller repeats the attempt until it succeeds. Nothing is written before the cluster has given
// an id, so a crash wastes at most one id. A node that the cluster's own seed list names is a
// founding node, which either still waits for its identity or has lost its data. Such a node joins
// only if `as_new_store` is set.
//
// An attempt blocks, so it belongs on a background thread. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_NODE_BOOTSTRAP_CLUSTER_JOIN_H_
#define RASPUTIN_SERVER_NODE_BOOTSTRAP_CLUSTER_JOIN_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "rasputin/peer/v1/peer.pb.h"
#include "rasputin/storage/v1/storage.pb.h"
#include "server/net/peer/peer_caller.h"

namespace rasputin::server {

class ClusterJoin {
 public:
  // `call_peer` should wait this long for the two methods.
  static constexpr std::chrono::seconds kProbeTimeout{1};
  static constexpr std::chrono::seconds kJoinTimeout{20};

  struct Ports {
    PeerServiceCaller call_peer;
    // Asks a seed for its cluster version. It may be null if this node was a member before.
    std::function<absl::StatusOr<uint32_t>(const peer::v1::ProbeResponse& seed)> read_version;
    std::function<bool()> has_store;
    // Makes this node the store of the manifest and begins to serve it.
    std::function<absl::Status(const storage::v1::StoreManifest&)> adopt;
    // Lets the node that the seed list appoints finish an initialisation that broke off.
    std::function<void()> finish_init;
    // Reports that this node is a founding node that has lost its data.
    std::function<void(uint64_t cluster_id)> report_lost;
  };
  struct Self {
    type::v1::StoreDescriptor store;  // The store id is not set.
    std::vector<std::string> seeds;
    bool as_new_store = false;  // The node joins even if it is a founding node.
    // A random number other than 0. The cluster gives all attempts with one token the same id.
    uint64_t token = 0;
    // If this is not 0, seeds of other clusters are ignored.
    uint64_t cluster_id = 0;
  };
  enum class Outcome : uint8_t {
    kNoCluster = 1,  // No seed that answers is in a cluster.
    kHasStore = 2,   // The node has joined, or it had a store already.
    kNotYet = 3,     // `text` says why.
  };
  struct Result {
    Outcome outcome = Outcome::kNoCluster;
    std::string text;
    uint64_t cluster_id = 0;
    bool transient = false;  // With kNotYet, the obstacle may go away without an operator.
    std::vector<std::string> silent_seeds{};  // With kNoCluster, these have not answered.
  };

  ClusterJoin(Self self, Ports ports);

  Result Try();

 private:
  // Returns the answers of the seeds that belong to a cluster, and lists those that gave none.
  std::vector<peer::v1::ProbeResponse> ProbeSeeds(std::vector<std::string>* silent);
  absl::Status Join(const peer::v1::ProbeResponse& seed);

  const Self self_;
  const Ports ports_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_BOOTSTRAP_CLUSTER_JOIN_H_
