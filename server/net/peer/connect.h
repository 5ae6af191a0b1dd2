// Connects to another node, with TLS if this node has certificates.
//
// A node that also takes plaintext connects again without TLS if the handshake fails. It remembers
// nothing, so every connection tries TLS first. The function belongs to the socket side of its
// queue.

#ifndef RASPUTIN_SERVER_NET_PEER_CONNECT_H_
#define RASPUTIN_SERVER_NET_PEER_CONNECT_H_

#include <functional>
#include <string>
#include <vector>

#include "consensus/core/types.h"
#include "server/net/transport/dialer.h"
#include "server/net/transport/event_queue.h"
#include "server/net/transport/host_resolver.h"

namespace rasputin::server {

class Handshaker;

struct NodeTarget {
  std::string address;                  // The other side's certificate must name the host in it.
  std::vector<SocketAddress> found;     // What the lookup of `address` gave.
  consensus::Duration connect_max{};    // The time for each of those, without the handshake.
  Handshaker* handshaker = nullptr;     // With null, the connection is in plaintext.
  bool needs_tls = false;               // Plaintext will not do, even if the node takes it.
  std::function<void()> on_accepted{};  // If set, it is called before the handshake of TLS.
};

// Calls `done` once, on the socket side of `queue`, which must outlive the handshaker's thread.
void ConnectToNode(EventQueue* queue, const NodeTarget& target, const Dialer::Done& done);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_PEER_CONNECT_H_
