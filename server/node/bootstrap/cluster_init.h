// Initialises a cluster, and answers the calls that other seeds make to do so.
//
// The first seed of the sorted seed list is the appointed seed. Only it creates the bootstrap
// record, and it writes the record to its own disk before it sends it to anybody. So concurrent
// calls, or a seed that is down, never produce two clusters. The next call finishes an interrupted
// attempt with the same record.
//
// The methods block, so they belong on background threads. The class is thread-safe and runs one
// attempt at a time.

#ifndef RASPUTIN_SERVER_NODE_BOOTSTRAP_CLUSTER_INIT_H_
#define RASPUTIN_SERVER_NODE_BOOTSTRAP_CLUSTER_INIT_H_

#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "rasputin/peer/v1/peer.pb.h"
#include "rasputin/storage/v1/storage.pb.h"
#include "server/net/peer/peer_caller.h"
#include "server/node/bootstrap/bootstrap_plan.h"

namespace rasputin::server {

class ClusterInit {
 public:
  struct Ports {
    PeerServiceCaller call_peer;
    // Returns the manifest of the local store, or nullopt if the node is in no cluster.
    std::function<std::optional<storage::v1::StoreManifest>()> manifest;
    // Makes this node the store of the manifest and begins to serve it; repeating it is harmless.
    std::function<absl::Status(const storage::v1::StoreManifest&)> adopt;
    // These read and durably set the marker after which no identity is handed out again.
    std::function<bool()> is_complete;
    std::function<absl::Status()> mark_complete;
    // Returns why this node must not create a cluster. If it is null, the node always may.
    std::function<absl::Status()> check_permit;
    // The same, for a seed that the stores of a cluster take for one of theirs.
    std::function<absl::Status()> check_unclaimed;
    // Returns a random number other than 0.
    std::function<uint64_t()> new_cluster_id;
  };
  struct Self {
    peer::v1::ProbeResponse probe;   // The cluster id and the store id are not set.
    std::vector<std::string> seeds;  // The result of NormalizedSeeds.
    std::string storage_dir;         // Error messages name this path.
    int first_replicas = kFirstMembers;
    bool as_new_store = false;  // A seed that lost its data joins as a new store.
  };
  struct Result {
    uint64_t cluster_id = 0;
    bool already_initialized = false;
    std::vector<type::v1::StoreDescriptor> stores;
  };

  ClusterInit(Self self, Ports ports);

  // Carries out ClusterService.Init, by asking the appointed seed if that is another node. Returns
  // FAILED_PRECONDITION if the cluster lists this node but its storage directory is empty, because
  // a store that forgot its votes must not take its identity again.
  absl::StatusOr<Result> Init();
  // Carries out PeerService.Initialize. Fails unless this node is the appointed seed.
  absl::StatusOr<Result> Initialize();
  // Carries out PeerService.Bootstrap: takes the identity that the appointed seed sends.
  absl::Status Bootstrap(const storage::v1::StoreManifest& manifest);
  // Returns the message that ReportLost recorded, or an empty string.
  std::string lost() const;
  // Returns the error for a founding node of `cluster` whose storage directory is empty. The
  // message is recorded for lost(), unless the node is going to join as a new store.
  absl::Status ReportLost(uint64_t cluster);
  // Answers PeerService.Probe without blocking.
  peer::v1::ProbeResponse Probe() const;

 private:
  absl::StatusOr<storage::v1::BootstrapRecord> Plan();
  // Gives every other store of the record its identity.
  absl::Status SendManifests(const storage::v1::BootstrapRecord& record);

  const Self self_;
  const Ports ports_;
  std::mutex mutex_;  // An attempt holds it from beginning to end.
  mutable std::mutex lost_mutex_;
  std::string lost_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_BOOTSTRAP_CLUSTER_INIT_H_
