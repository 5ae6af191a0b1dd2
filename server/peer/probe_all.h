// Asks many nodes at once who they are: after a power cut most of them may not answer, and each one
// that does not would cost its whole timeout.
//
// Blocking. Thread-safe if `probe` is.

#ifndef RASPUTIN_SERVER_PEER_PROBE_ALL_H_
#define RASPUTIN_SERVER_PEER_PROBE_ALL_H_

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "rasputin/peer/v1/peer.pb.h"

namespace rasputin::server {

using Probes = std::map<std::string, peer::v1::ProbeResponse>;  // By address.

// What those say that answer. `probe` is called once for each address, by up to 16 threads.
Probes ProbeAll(const std::vector<std::string>& addresses,
                const std::function<absl::Status(const std::string& address,
                                                 peer::v1::ProbeResponse* response)>& probe);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_PEER_PROBE_ALL_H_
