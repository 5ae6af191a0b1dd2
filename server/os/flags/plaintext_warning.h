// Words the warning for gRPC ports that are open to anybody.

#ifndef RASPUTIN_SERVER_OS_FLAGS_PLAINTEXT_WARNING_H_
#define RASPUTIN_SERVER_OS_FLAGS_PLAINTEXT_WARNING_H_

#include <string>

#include "server/os/flags/flags.h"

namespace rasputin::server {

// Returns whether the node takes plaintext beyond the loopback.
bool IsOpenInPlaintext(const Flags& flags);

// Returns an empty string if the ports need TLS, listen on the loopback, or have --tls=off.
std::string PlaintextWarning(const Flags& flags);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_OS_FLAGS_PLAINTEXT_WARNING_H_
