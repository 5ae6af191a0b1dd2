// Asks many nodes in parallel who they are. After a power cut most of them may not answer, and
// asking them one by one would cost a whole timeout each.
//
// The functions block. They are thread-safe if the function that they are given is.

#ifndef RASPUTIN_SERVER_NET_PEER_PROBE_ALL_H_
#define RASPUTIN_SERVER_NET_PEER_PROBE_ALL_H_

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/peer/v1/peer.pb.h"
#include "server/net/peer/peer_caller.h"

namespace rasputin::server {

using Probes = std::map<std::string, peer::v1::ProbeResponse>;  // The key is the address.

// Calls `probe` once for each address, on up to 16 threads, and returns the successful answers.
Probes ProbeAll(const std::vector<std::string>& addresses,
                const std::function<absl::Status(const std::string& address,
                                                 peer::v1::ProbeResponse* response)>& probe);

// Calls PeerService.Probe, with a short timeout, at all addresses except `own_address`.
Probes ProbeOthers(const PeerCaller& call_peer, std::vector<std::string> addresses,
                   const std::string& own_address);

// Calls ListStores at the client address of a probed node. It fails if that address leads to
// another cluster, whose list could make a node retire or delete its store [L-18].
absl::Status ListStoresOf(const PeerCaller& call_peer, const peer::v1::ProbeResponse& probe,
                          admin::v1::ListStoresResponse* list, consensus::Duration timeout);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_PEER_PROBE_ALL_H_
