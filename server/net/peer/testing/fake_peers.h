// Plays other nodes for tests, without sockets. They answer Probe, GetStatus, ListStores and Join.
//
// A node uses one address for peers and clients. Probes may run in parallel, but the test must not
// change the fields during a call.

#ifndef RASPUTIN_SERVER_NET_PEER_TESTING_FAKE_PEERS_H_
#define RASPUTIN_SERVER_NET_PEER_TESTING_FAKE_PEERS_H_

#include <atomic>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "range/types/formats.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/peer/v1/peer.pb.h"
#include "server/net/peer/peer_caller.h"

namespace rasputin::server {

struct FakePeers {
  // Adds a node that answers, and returns its answer to Probe.
  peer::v1::ProbeResponse& Add(const std::string& address, uint64_t cluster, uint64_t store) {
    peer::v1::ProbeResponse& probe = nodes[address];
    probe.set_peer_address(address);
    probe.set_client_address(address);
    probe.set_cluster_id(cluster);
    probe.set_store_id(store);
    probe.set_known_version(range::kNewestClusterVersion);
    return probe;
  }

  PeerCaller Caller() {
    return [this](const std::string& address, const std::string& path, const auto& request,
                  auto* response, auto /*timeout*/) {
      ++calls;
      if (address == mute_address) {
        absl::Status error = absl::UnavailableError("the handshake has failed");
        error.SetPayload(kAcceptedPayload, absl::Cord());
        return error;
      }
      const auto node = nodes.find(address);
      if (node == nodes.end()) return absl::UnavailableError("nobody listens");
      if (path == kProbePath) {
        response->CheckTypeAndMergeFrom(node->second);
      } else if (path == kGetStatusPath) {
        auto* status = static_cast<admin::v1::GetStatusResponse*>(response);
        status->set_cluster_id(node->second.cluster_id());
        status->mutable_upgrade()->set_cluster_version(cluster_version);
      } else if (path == kCheckStopPath) {
        auto* verdict = static_cast<admin::v1::CheckStopResponse*>(response);
        *verdict = stop;
        verdict->set_cluster_id(node->second.cluster_id());
        verdict->set_may_stop(stop.obstacle().empty());
      } else if (path == kListStoresPath) {
        auto* stores = static_cast<admin::v1::ListStoresResponse*>(response);
        *stores = list;
        if (list.cluster_id() == 0) stores->set_cluster_id(node->second.cluster_id());
      } else if (path == std::string(kPeerService) + "Join") {
        join_tokens.push_back(static_cast<const peer::v1::JoinRequest&>(request).join_token());
        if (new_store_id == 0) return absl::UnavailableError("no quorum");
        auto* manifest = static_cast<peer::v1::JoinResponse*>(response)->mutable_manifest();
        manifest->set_cluster_id(node->second.cluster_id());
        manifest->set_store_id(new_store_id);
        manifest->set_joined(true);
        manifest->set_cluster_version(cluster_version);
      } else {
        return absl::UnimplementedError(path);
      }
      return absl::OkStatus();
    };
  }

  std::map<std::string, peer::v1::ProbeResponse> nodes;
  std::string mute_address = "none";  // It takes connections, but answers no call.
  uint32_t cluster_version = range::kNewestClusterVersion;
  admin::v1::CheckStopResponse stop;  // Without an obstacle it is a yes.
  admin::v1::ListStoresResponse list;
  uint64_t new_store_id = 0;  // Join gives this id, or fails if it is 0.
  std::vector<uint64_t> join_tokens;
  std::atomic<int> calls{0};
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_PEER_TESTING_FAKE_PEERS_H_
