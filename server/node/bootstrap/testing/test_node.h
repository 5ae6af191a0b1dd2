// Describes the node under test, for tests whose other nodes are fakes.
//
// The node's peer address is "n1:1". The function is pure.

#ifndef RASPUTIN_SERVER_NODE_BOOTSTRAP_TESTING_TEST_NODE_H_
#define RASPUTIN_SERVER_NODE_BOOTSTRAP_TESTING_TEST_NODE_H_

#include <string>
#include <vector>

#include "server/node/bootstrap/node_info.h"
#include "server/os/flags/flags.h"

namespace rasputin::server {

inline NodeInfo TestNode(const std::vector<std::string>& seeds) {
  Flags flags;
  flags.advertise_host = "n1";
  flags.peer_port = 1;
  flags.seed_peers = seeds;
  return NodeInfo(flags);
}

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_BOOTSTRAP_TESTING_TEST_NODE_H_
