// Says which keyspaces of etcd a node is to listen for, and for which of them it cannot.
//
// These are plain values.

#ifndef RASPUTIN_SERVER_FRONT_PORTS_KEYSPACE_PORT_H_
#define RASPUTIN_SERVER_FRONT_PORTS_KEYSPACE_PORT_H_

#include <cstdint>
#include <string>
#include <tuple>

namespace rasputin::server {

// See type.v1.KeyspaceOptions.
struct KeyspaceSlot {
  bool operator==(const KeyspaceSlot& other) const {
    return std::tie(keyspace, name, slot_number, request_bytes_max) ==
           std::tie(other.keyspace, other.name, other.slot_number, other.request_bytes_max);
  }

  uint64_t keyspace = 0;  // This is the id of the collection.
  std::string name;
  uint32_t slot_number = 0;
  uint64_t request_bytes_max = 0;
};

// The matter of the problem `etcd-port-closed`. A node without --etcd-ports has none of these.
struct ClosedKeyspacePort {
  uint64_t keyspace = 0;
  std::string name;
  std::string why;  // It names the port and says what to do. It has no full stop.
};

// A keyspace whose port has its own TLS at this node (--etcd-tls).
struct SecuredKeyspacePort {
  uint64_t keyspace = 0;
  std::string name;
  bool has_authority = false;  // The port demands a certificate of every client.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_PORTS_KEYSPACE_PORT_H_
