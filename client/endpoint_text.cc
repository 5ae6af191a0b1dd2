// See endpoint_text.h.

#include "client/endpoint_text.h"

#include <optional>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "api/route/host_port.h"
#include "client/status.h"

namespace rasputin::client {

absl::StatusOr<std::string> ParseEndpoint(absl::string_view text) {
  std::string address(absl::StripAsciiWhitespace(text));
  if (!absl::StrContains(address, ':') || address.back() == ']') address += ":8880";
  const std::optional<api::HostPort> parts = api::SplitHostPort(address);
  if (!parts.has_value() || address.find_first_of("/,+ \t\r\n") != std::string::npos) {
    return InvalidRequestError(absl::StrCat(
        "\"", text,
        "\" is not an endpoint; write one HOST:PORT, with an IPv6 address in brackets"));
  }
  return api::JoinHostPort(parts->host, parts->port);
}

}  // namespace rasputin::client
