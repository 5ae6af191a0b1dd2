// Finds the addresses of those names in /etc/hosts that c-ares would resolve wrongly.
//
// From version 1.22 on, c-ares merges all lines that share a name or an address (its issue 1049).
// After the lines "10.0.0.1 n1 db" and "10.0.0.2 n2 db", it sends those who ask for n2 to n1.
// gRPC uses c-ares. The functions are thread-safe.

#ifndef RASPUTIN_API_ROUTE_HOSTS_SHARED_ALIASES_H_
#define RASPUTIN_API_ROUTE_HOSTS_SHARED_ALIASES_H_

#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"

namespace rasputin::api {

// Returns the addresses of `host` in the text of a hosts file, if one of them shares an alias with
// an address that is not the host's. Otherwise it returns none, and the resolver is right.
std::vector<std::string> IpsWithSharedAlias(absl::string_view host, absl::string_view hosts_file);
// The same for the present /etc/hosts.
std::vector<std::string> IpsWithSharedAlias(absl::string_view host);

// For HOST:PORT with such a host, returns a target of gRPC that lists its addresses. The channel
// then needs the endpoint as its authority.
std::optional<std::string> TargetDespiteSharedAlias(absl::string_view endpoint);

}  // namespace rasputin::api

#endif  // RASPUTIN_API_ROUTE_HOSTS_SHARED_ALIASES_H_
