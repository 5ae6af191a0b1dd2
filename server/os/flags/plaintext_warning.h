// Judges gRPC ports that are open to anybody.

#ifndef RASPUTIN_SERVER_OS_FLAGS_PLAINTEXT_WARNING_H_
#define RASPUTIN_SERVER_OS_FLAGS_PLAINTEXT_WARNING_H_

#include <string>

#include "absl/status/status.h"
#include "server/os/flags/flags.h"

namespace rasputin::server {

// Returns whether the node takes plaintext beyond the loopback.
bool IsOpenInPlaintext(const Flags& flags);

// Returns an empty string unless the node has --tls=optional beyond the loopback.
std::string PlaintextWarning(const Flags& flags);

// Returns INVALID_ARGUMENT for plaintext beyond the loopback that nobody has asked for.
absl::Status CheckNotOpenByAccident(const Flags& flags);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_OS_FLAGS_PLAINTEXT_WARNING_H_
