// See the header.

#include "api/route/host_port.h"

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"

namespace rasputin::api {

std::string WithoutBrackets(absl::string_view host) {
  if (host.size() > 2 && host.front() == '[' && host.back() == ']') {
    host = host.substr(1, host.size() - 2);
  }
  return std::string(host);
}

std::optional<HostPort> SplitHostPort(absl::string_view text) {
  const size_t colon = text.rfind(':');
  if (colon == absl::string_view::npos) return std::nullopt;
  const absl::string_view host = text.substr(0, colon);
  const std::string inner = WithoutBrackets(host);
  const bool bracketed = inner.size() != host.size();
  if (inner.empty() || inner.find_first_of("[]") != std::string::npos) return std::nullopt;
  // Brackets belong around an address with colons, and around nothing else.
  if (bracketed != (inner.find(':') != std::string::npos)) return std::nullopt;
  int port = 0;
  if (!absl::SimpleAtoi(text.substr(colon + 1), &port) || port < 1 || port > 65535) {
    return std::nullopt;
  }
  return HostPort{inner, port};
}

std::string JoinHostPort(absl::string_view host, int port) {
  const std::string inner = WithoutBrackets(host);
  if (inner.find(':') == std::string::npos) return absl::StrCat(inner, ":", port);
  return absl::StrCat("[", inner, "]:", port);
}

}  // namespace rasputin::api
