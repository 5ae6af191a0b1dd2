// Lets the connections of clients speak HTTP/1.1 as well as HTTP/2.
//
// If ALPN has chosen HTTP/2, the server speaks at once: a node that calls this port says nothing
// until it has heard that its certificate was accepted (Session::Handshake). Otherwise the first
// bytes of the client decide, and nothing is sent until then.

#ifndef RASPUTIN_SERVER_NET_GATEWAY_EITHER_VERSION_H_
#define RASPUTIN_SERVER_NET_GATEWAY_EITHER_VERSION_H_

#include "server/net/transport/socket.h"

namespace rasputin::server {

// Returns a socket on which the server sees HTTP/2 in both cases. No byte may have been read yet.
Socket AcceptEitherVersion(Socket socket);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_GATEWAY_EITHER_VERSION_H_
