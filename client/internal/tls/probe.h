// Finds out whether a connection fails because of TLS, by making a handshake of its own.
//
// gRPC reports such failures like those of a node that is down, and names the cause at most in its
// log. A probe makes no call and sends no token. It blocks, and is thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_TLS_PROBE_H_
#define RASPUTIN_CLIENT_INTERNAL_TLS_PROBE_H_

#include <atomic>
#include <string>

#include "absl/status/status.h"
#include "client/internal/tls/tls_session.h"

namespace rasputin::client {

// Returns UNAUTHENTICATED, with cause and remedy, if the server at HOST:PORT and these credentials
// do not fit. OK means only that there is no proof of that: the server may also be down or slow.
// Each connection takes at most two seconds, and ends soon after `stop` becomes true.
absl::Status Probe(const std::string& address, const TlsClientContext& context,
                   const std::atomic<bool>& stop);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_TLS_PROBE_H_
