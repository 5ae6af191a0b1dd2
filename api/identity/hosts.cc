// See hosts.h.

#include "api/identity/hosts.h"

#include <arpa/inet.h>

#include <algorithm>
#include <optional>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"

namespace rasputin::api {
namespace {

// RFC 1035 sets these limits.
constexpr size_t kHostBytesMax = 253;
constexpr size_t kLabelBytesMax = 63;

std::optional<std::string> CanonicalAddress(absl::string_view host) {
  if (host.find('\0') != host.npos) return std::nullopt;
  if (absl::ConsumePrefix(&host, "[") && !absl::ConsumeSuffix(&host, "]")) return std::nullopt;
  for (const int family : {AF_INET, AF_INET6}) {
    in6_addr bytes;
    char text[INET6_ADDRSTRLEN];
    if (inet_pton(family, std::string(host).c_str(), &bytes) == 1 &&
        inet_ntop(family, &bytes, text, sizeof(text)) != nullptr) {
      return text;
    }
  }
  return std::nullopt;
}

// Containers often have an underscore in their names, although DNS forbids it in hosts.
bool IsLabel(absl::string_view label) {
  return !label.empty() && label.size() <= kLabelBytesMax && label[0] != '-' &&
         std::all_of(label.begin(), label.end(),
                     [](char c) { return absl::ascii_isalnum(c) || c == '-' || c == '_'; });
}

// Returns why the text is no DNS name, or null if it is one.
const char* FaultOfName(absl::string_view name) {
  if (name.size() > kHostBytesMax) return "a name has at most 253 characters";
  if (name.find(':') != name.npos) return "write it without a port or a scheme";
  if (!std::all_of(name.begin(), name.end(), absl::ascii_isascii)) {
    return "write it in ASCII; an international name then begins with xn--";
  }
  const bool wildcard = absl::ConsumePrefix(&name, "*.");
  const std::vector<absl::string_view> labels = absl::StrSplit(name, '.');
  if (name.find('*') != name.npos || (wildcard && labels.size() < 2)) {
    return "a wildcard must be the first of at least three parts, as in *.db.example";
  }
  if (!std::all_of(labels.begin(), labels.end(), IsLabel)) {
    return "each part between dots needs 1 to 63 letters, digits, '_' or inner '-'";
  }
  if (std::all_of(labels.back().begin(), labels.back().end(), absl::ascii_isdigit)) {
    return "an IPv4 address has four numbers up to 255, without leading zeros";
  }
  return nullptr;
}

}  // namespace

bool IsIpAddress(absl::string_view host) { return CanonicalAddress(host).has_value(); }

absl::StatusOr<std::string> CanonicalHost(absl::string_view host) {
  if (const std::optional<std::string> address = CanonicalAddress(host)) return *address;
  const absl::string_view name = absl::StripSuffix(host, ".");
  if (const char* fault = FaultOfName(name)) {
    return absl::InvalidArgumentError(absl::StrCat(
        "'", absl::CHexEscape(host.substr(0, kHostBytesMax)), "' is no host: ", fault));
  }
  return absl::AsciiStrToLower(name);
}

bool CoversHost(const Identity& identity, absl::string_view host) {
  if (identity.signs_own_hosts) return true;
  const absl::StatusOr<std::string> wanted = CanonicalHost(host);
  if (!wanted.ok() || wanted->front() == '*') return false;
  const size_t dot = IsIpAddress(*wanted) ? std::string::npos : wanted->find('.');
  const std::string wildcard = dot == std::string::npos ? "" : "*" + wanted->substr(dot);
  return std::any_of(identity.hosts.begin(), identity.hosts.end(), [&](const std::string& listed) {
    const absl::StatusOr<std::string> name = CanonicalHost(listed);
    return name.ok() && (*name == *wanted || *name == wildcard);
  });
}

}  // namespace rasputin::api
