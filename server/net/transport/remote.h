// Describes the other side of a connection.
//
// The value is complete before the first frame of HTTP/2 is read, and never changes.

#ifndef RASPUTIN_SERVER_NET_TRANSPORT_REMOTE_H_
#define RASPUTIN_SERVER_NET_TRANSPORT_REMOTE_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "api/identity/identity.h"

namespace rasputin::server {

class KeyspaceMeter;
class Trust;

// What the connections share that came in at the port of one keyspace of etcd. Any thread may read
// it.
struct EtcdPort {
  uint64_t keyspace = 0;  // This is the id of the collection.
  std::string name;
  int port = 0;
  const Trust* trust = nullptr;          // It is null unless the port has its own TLS (--etcd-tls).
  std::shared_ptr<KeyspaceMeter> meter;  // It may be null.
  std::atomic<size_t> message_bytes_max{0};
  std::atomic<bool> closed{false};
};

struct Remote {
  std::string address;  // The IP address, without the port.
  bool encrypted = false;
  // It is set if the other side has proved that it holds a certificate of this cluster, signed by
  // an authority that the port trusts. The certificate may since have expired or been refused.
  std::optional<api::Identity> identity;
  // It is set instead if the certificate comes from the etcd port's own authority. It may be empty.
  std::optional<std::string> common_name;
  std::shared_ptr<const EtcdPort> etcd_port;  // It is null at the ports of Rasputin's own API.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TRANSPORT_REMOTE_H_
