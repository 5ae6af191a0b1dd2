// HOST:PORT as people write it in flags, seeds and lists of stores, with IPv6 addresses in
// brackets: "node1:7770", "10.0.0.1:7770", "[::1]:7770".
//
// Not responsible for what a name resolves to. Pure functions.

#ifndef RASPUTIN_API_ROUTE_HOST_PORT_H_
#define RASPUTIN_API_ROUTE_HOST_PORT_H_

#include <optional>
#include <string>

#include "absl/strings/string_view.h"

namespace rasputin::api {

struct HostPort {
  std::string host;  // Without brackets.
  int port = 0;      // 1 to 65535.
};

// nullopt: it is none; so is an IPv6 address without brackets, whose last part could be the port.
std::optional<HostPort> SplitHostPort(absl::string_view text);

// `host` with or without brackets; the result has them if it is an IPv6 address.
std::string JoinHostPort(absl::string_view host, int port);

// "::1" for "[::1]"; anything else as it is. What the system's resolver takes.
std::string WithoutBrackets(absl::string_view host);

}  // namespace rasputin::api

#endif  // RASPUTIN_API_ROUTE_HOST_PORT_H_
