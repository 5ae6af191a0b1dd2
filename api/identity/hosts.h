// Compares hosts with the DNS and IP names of a certificate.
//
// The functions are pure. They look up no name and do not use OpenSSL.

#ifndef RASPUTIN_API_IDENTITY_HOSTS_H_
#define RASPUTIN_API_IDENTITY_HOSTS_H_

#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "api/identity/identity.h"

namespace rasputin::api {

// Tells whether the host is an IPv4 or IPv6 address, with or without brackets.
bool IsIpAddress(absl::string_view host);

// Returns the one spelling of a host that Identity::hosts uses: lower case, no final dot, and the
// shortest form of an IPv6 address without brackets. A DNS name may begin with "*." if at least two
// labels follow. Anything else is INVALID_ARGUMENT.
absl::StatusOr<std::string> CanonicalHost(absl::string_view host);

// Tells whether the certificate serves for the host, which may have any spelling but no port. A
// wildcard stands for exactly one label, and never matches an IP address.
bool CoversHost(const Identity& identity, absl::string_view host);

}  // namespace rasputin::api

#endif  // RASPUTIN_API_IDENTITY_HOSTS_H_
