// Sockets that listen, wherever a host can be named: both families, names with several addresses.
//
// Not responsible for accepting. Thread-safe.

#ifndef RASPUTIN_SERVER_NET_ACCEPT_LISTEN_H_
#define RASPUTIN_SERVER_NET_ACCEPT_LISTEN_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace rasputin::server {

// "0.0.0.0" and "::" are all addresses of this machine, of both families; a name is every address
// of this machine that it stands for; IPv6 with or without brackets; commas part several. Port 0:
// any free one, the same everywhere. The sockets do not block, are the caller's, and what is
// accepted on them has no delay and is ended when its client's machine has gone for two minutes.
//
// UNAVAILABLE names the address, the cause and the flag to change: `port_flag` (such as
// "--cli-port") or --listen-host.
absl::StatusOr<std::vector<int>> ListenOn(const std::string& host, int port,
                                          const std::string& port_flag);

// Returns for ListenOn the addresses of this machine that the host stands for, and the loopback,
// where the command line calls by default. If there are none, as behind NAT, it returns "0.0.0.0".
std::string AddressesToListenAt(const std::string& advertised_host);

// Returns a free port for ListenOn. Until the process ends, the kernel gives it to nobody else who
// asks for any port of IPv4.
absl::StatusOr<int> ReservePort();

// Of a socket that listens; 0: of none.
int PortOf(int fd);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_ACCEPT_LISTEN_H_
