// The function types through which the parts of a node call other nodes, and the paths they call.
//
// A node passes a PeerClient (peer_client.h) and a test passes testing/fake_peers.h, so the callers
// do not depend on sockets. The calls block and are thread-safe.

#ifndef RASPUTIN_SERVER_NET_PEER_PEER_CALLER_H_
#define RASPUTIN_SERVER_NET_PEER_PEER_CALLER_H_

#include <functional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "consensus/core/types.h"
#include "google/protobuf/message_lite.h"

namespace rasputin::server {

inline constexpr char kPeerService[] = "/rasputin.peer.v1.PeerService/";
inline constexpr char kProbePath[] = "/rasputin.peer.v1.PeerService/Probe";
inline constexpr char kJoinPath[] = "/rasputin.peer.v1.PeerService/Join";
inline constexpr char kReplicatePath[] = "/rasputin.peer.v1.PeerService/Replicate";
inline constexpr char kLeasesPath[] = "/rasputin.peer.v1.PeerService/Leases";
inline constexpr char kGetStatusPath[] = "/rasputin.admin.v1.ClusterService/GetStatus";
inline constexpr char kListProblemsPath[] = "/rasputin.admin.v1.ClusterService/ListProblems";
// The peer port has that call under this path, so that `doctor` can tell the two ports apart.
inline constexpr char kPeerProblemsPath[] = "/rasputin.admin.v1.ClusterService/ListProblemsForPeer";
inline constexpr char kCheckStopPath[] = "/rasputin.admin.v1.ClusterService/CheckStop";
inline constexpr char kListStoresPath[] = "/rasputin.admin.v1.ClusterService/ListStores";

// Makes the unary call `path` at `address`, and waits at most `timeout`.
using PeerCaller = std::function<absl::Status(const std::string& address, const std::string& path,
                                              const google::protobuf::MessageLite& request,
                                              google::protobuf::MessageLite* response,
                                              consensus::Duration timeout)>;

// The error of a call has this payload if something at the address has accepted the connection.
inline constexpr char kAcceptedPayload[] = "rasputin/accepted";

// Calls a method of PeerService, such as "Probe", at `address`.
using PeerServiceCaller = std::function<absl::Status(
    const std::string& address, const std::string& method,
    const google::protobuf::MessageLite& request, google::protobuf::MessageLite* response)>;

// Returns a caller that waits `probe_timeout` for Probe and `timeout` for all other methods.
inline PeerServiceCaller BindPeerService(PeerCaller call, consensus::Duration probe_timeout,
                                         consensus::Duration timeout) {
  return
      [call = std::move(call), probe_timeout, timeout](
          const std::string& address, const std::string& method,
          const google::protobuf::MessageLite& request, google::protobuf::MessageLite* response) {
        return call(address, kPeerService + method, request, response,
                    method == "Probe" ? probe_timeout : timeout);
      };
}

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_PEER_PEER_CALLER_H_
