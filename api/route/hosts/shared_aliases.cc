// See shared_aliases.h.

#include "api/route/hosts/shared_aliases.h"

#include <arpa/inet.h>

#include <algorithm>
#include <fstream>
#include <set>
#include <sstream>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "api/route/host_port.h"

namespace rasputin::api {
namespace {

bool IsIpv6(absl::string_view ip) { return absl::StrContains(ip, ':'); }

bool IsNumeric(absl::string_view text) {
  in6_addr parsed = {};
  return inet_pton(IsIpv6(text) ? AF_INET6 : AF_INET, std::string(text).c_str(), &parsed) == 1;
}

// Returns each pair of an address and a name.
std::vector<std::pair<absl::string_view, absl::string_view>> HostsOf(absl::string_view file) {
  std::vector<std::pair<absl::string_view, absl::string_view>> pairs;
  for (const absl::string_view line : absl::StrSplit(file, '\n')) {
    const std::vector<absl::string_view> words =
        absl::StrSplit(line.substr(0, line.find('#')), absl::ByAnyChar(" \t\r"), absl::SkipEmpty());
    if (words.empty() || !IsNumeric(words[0])) continue;
    for (size_t i = 1; i < words.size(); ++i) pairs.emplace_back(words[0], words[i]);
  }
  return pairs;
}

}  // namespace

std::vector<std::string> IpsWithSharedAlias(absl::string_view host, absl::string_view hosts_file) {
  const std::string wanted = absl::AsciiStrToLower(host);
  const std::string file = absl::AsciiStrToLower(hosts_file);
  if (!absl::StrContains(file, wanted)) return {};
  const auto pairs = HostsOf(file);
  std::set<absl::string_view> own;
  std::vector<std::string> ips;
  for (const auto& [ip, name] : pairs) {
    if (name == wanted && own.insert(ip).second) ips.emplace_back(ip);
  }
  std::set<absl::string_view> aliases;
  for (const auto& [ip, name] : pairs) {
    if (own.count(ip) != 0) aliases.insert(name);
  }
  for (const auto& [ip, name] : pairs) {
    if (own.count(ip) == 0 && aliases.count(name) != 0) return ips;
  }
  return {};
}

std::vector<std::string> IpsWithSharedAlias(absl::string_view host) {
  if (IsNumeric(host)) return {};
  std::ostringstream file;
  file << std::ifstream("/etc/hosts").rdbuf();
  return IpsWithSharedAlias(host, file.str());
}

std::optional<std::string> TargetDespiteSharedAlias(absl::string_view endpoint) {
  const std::optional<HostPort> where = SplitHostPort(endpoint);
  if (!where.has_value()) return std::nullopt;
  std::vector<std::string> ips = IpsWithSharedAlias(where->host);
  if (ips.empty()) return std::nullopt;
  // A target has addresses of one family only.
  const bool has_ipv6 = std::any_of(ips.begin(), ips.end(), IsIpv6);
  for (std::string& ip : ips) {
    ip = JoinHostPort(absl::StrCat(has_ipv6 && !IsIpv6(ip) ? "::ffff:" : "", ip), where->port);
  }
  return absl::StrCat(has_ipv6 ? "ipv6:" : "ipv4:", absl::StrJoin(ips, ","));
}

}  // namespace rasputin::api
