// Describes the other side of a connection.
//
// The value is complete before the first frame of HTTP/2 is read, and never changes.

#ifndef RASPUTIN_SERVER_NET_TRANSPORT_REMOTE_H_
#define RASPUTIN_SERVER_NET_TRANSPORT_REMOTE_H_

#include <optional>
#include <string>

#include "client/identity/identity.h"

namespace rasputin::server {

struct Remote {
  std::string address;  // The IP address, without the port.
  bool encrypted = false;
  // It is set if the other side has proved that it holds a certificate of this cluster, signed by
  // an authority that the port trusts. The certificate may since have expired or been refused.
  std::optional<client::Identity> identity;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TRANSPORT_REMOTE_H_
