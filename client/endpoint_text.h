// Reads the address of a node as a user has typed it [L-1].
//
// It does not resolve names. The function is pure.

#ifndef RASPUTIN_CLIENT_ENDPOINT_TEXT_H_
#define RASPUTIN_CLIENT_ENDPOINT_TEXT_H_

#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace rasputin::client {

// Returns HOST:PORT, or INVALID_ARGUMENT. A host without a port has 8880, an IPv6 address stands in
// brackets, and white space around the text does not count.
absl::StatusOr<std::string> ParseEndpoint(absl::string_view text);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_ENDPOINT_TEXT_H_
