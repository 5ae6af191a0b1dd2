// See the header.

#include "server/net/accept/descriptor_limit.h"

#include <sys/resource.h>

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "server/net/accept/places.h"

namespace rasputin::server {
namespace {

// The engine keeps 256 tables open, with two descriptors each, and the log some 70 segments; the
// HTTP port has 64 connections, and every other store is sent to through a few. Where there is
// plenty, a third of the surplus is for the HTTP port, which then has up to 512. Up to half of it
// is for more tables, and the rest for logs that were allowed to grow.
constexpr uint64_t kReserveMin = 704;
constexpr uint64_t kReserveMax = 2048;
constexpr uint64_t kTablesMin = 256;
constexpr uint64_t kTablesMax = 512;
constexpr uint64_t kHttpMin = 64;
constexpr uint64_t kPeersMin = 64;
constexpr uint64_t kPeersMax = 1024;

// Places for which `descriptors` suffice, with those that are about to end.
uint64_t PlacesIn(uint64_t descriptors) {
  return descriptors - std::min(descriptors / 2, Places::EndingMax(descriptors));
}

}  // namespace

uint64_t RaiseDescriptorLimit() {
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return 1024;
  const rlim_t before = limit.rlim_cur;
  limit.rlim_cur = limit.rlim_max;
  return setrlimit(RLIMIT_NOFILE, &limit) == 0 ? limit.rlim_cur : before;
}

ConnectionShares ShareDescriptors(uint64_t descriptors, uint64_t connections_max) {
  // Below the least reserve everybody gets less, and the store most of it.
  const uint64_t reserve = descriptors < kReserveMin * 16 / 11
                               ? descriptors * 11 / 16
                               : std::clamp(descriptors / 8, kReserveMin, kReserveMax);
  const uint64_t left = descriptors - reserve;
  const uint64_t peers = std::min(left / 4, std::clamp(left / 8, kPeersMin, kPeersMax));
  const uint64_t http = kHttpMin + (std::max(reserve, kReserveMin) - kReserveMin) / 3;
  return {std::min(connections_max, PlacesIn(left - peers)), PlacesIn(peers), http};
}

int OpenTablesMax(uint64_t descriptors) {
  const uint64_t surplus = std::max(descriptors / 8, kReserveMin) - kReserveMin;
  return static_cast<int>(std::min({kTablesMin + surplus / 4, kTablesMax, descriptors / 4}));
}

std::string DescribeShortage(uint64_t descriptors, uint64_t connections_max) {
  const uint64_t clients = ShareDescriptors(descriptors, connections_max).clients;
  if (clients >= connections_max) return "";
  return absl::StrCat("this process may have ", descriptors, " descriptors, which leaves ", clients,
                      " connections for clients instead of the ", connections_max,
                      " of --connections-max; raise the hard limit (ulimit -Hn, LimitNOFILE= of "
                      "systemd), or lower the flag");
}

}  // namespace rasputin::server
