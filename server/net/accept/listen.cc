// See the header.

#include "server/net/accept/listen.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <set>

#include "absl/status/status.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"
#include "api/route/host_port.h"

namespace rasputin::server {
namespace {

// The kernel takes less if net.core.somaxconn says so.
constexpr int kBacklog = 65535;
// A client whose machine vanished without a word holds a place until the kernel finds out.
constexpr int kIdleBeforeProbeSeconds = 60;
constexpr int kProbeIntervalSeconds = 15;
constexpr int kProbes = 4;

bool IsEverywhere(const std::string& host) { return host == "0.0.0.0" || host == "::"; }

void SetNumber(int fd, int level, int option, int value) {
  setsockopt(fd, level, option, &value, sizeof(value));
}

void SetPort(sockaddr_storage* address, int port) {
  if (address->ss_family == AF_INET6) {
    reinterpret_cast<sockaddr_in6*>(address)->sin6_port = htons(static_cast<uint16_t>(port));
  } else {
    reinterpret_cast<sockaddr_in*>(address)->sin_port = htons(static_cast<uint16_t>(port));
  }
}

// -1: errno says why. Accepted sockets inherit the options.
int ListenAt(const sockaddr_storage& address, socklen_t size) {
  const int fd = socket(address.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0) return -1;
  SetNumber(fd, SOL_SOCKET, SO_REUSEADDR, 1);
  SetNumber(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
  SetNumber(fd, IPPROTO_TCP, TCP_KEEPIDLE, kIdleBeforeProbeSeconds);
  SetNumber(fd, IPPROTO_TCP, TCP_KEEPINTVL, kProbeIntervalSeconds);
  SetNumber(fd, IPPROTO_TCP, TCP_KEEPCNT, kProbes);
  SetNumber(fd, IPPROTO_TCP, TCP_NODELAY, 1);
  if (address.ss_family == AF_INET6) SetNumber(fd, IPPROTO_IPV6, IPV6_V6ONLY, 0);
  if (bind(fd, reinterpret_cast<const sockaddr*>(&address), size) == 0 &&
      listen(fd, kBacklog) == 0) {
    return fd;
  }
  const int cause = errno;
  close(fd);
  errno = cause;
  return -1;
}

struct Address {
  sockaddr_storage address{};
  socklen_t size = 0;
};

// Each address once, in the resolver's order; empty: there is none.
std::vector<Address> Resolve(const std::string& host) {
  addrinfo hints{};
  hints.ai_family = AF_UNSPEC;
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_PASSIVE;
  addrinfo* found = nullptr;
  std::vector<Address> addresses;
  if (getaddrinfo(host.c_str(), nullptr, &hints, &found) != 0) return addresses;
  // /etc/hosts may have a line twice, and an address can be listened on once.
  std::set<std::string> seen;
  for (const addrinfo* one = found; one != nullptr; one = one->ai_next) {
    if (one->ai_family != AF_INET && one->ai_family != AF_INET6) continue;
    if (!seen.emplace(reinterpret_cast<const char*>(one->ai_addr), one->ai_addrlen).second) {
      continue;
    }
    Address address;
    memcpy(&address.address, one->ai_addr, one->ai_addrlen);
    address.size = one->ai_addrlen;
    addresses.push_back(address);
  }
  freeaddrinfo(found);
  return addresses;
}

std::string CauseText(int cause, const std::string& host, const std::string& port_flag) {
  const char* host_flag = port_flag == "--http-port" ? "--http-host" : "--listen-host";
  switch (cause) {
    case EADDRINUSE:
      return absl::StrCat("the port is in use; stop what listens there, or change ", port_flag);
    case EADDRNOTAVAIL:
      return absl::StrCat(host, " is not an address of this machine; change ", host_flag);
    default:
      return absl::StrCat(strerror(cause), "; change ", port_flag, " or ", host_flag);
  }
}

void CloseAll(const std::vector<int>& fds) {
  for (const int fd : fds) close(fd);
}

// Returns the address as text if other machines can reach this one there, or an empty string.
std::string OwnAddressText(const Address& address) {
  char text[NI_MAXHOST] = {};
  if (getnameinfo(reinterpret_cast<const sockaddr*>(&address.address), address.size, text,
                  sizeof(text), nullptr, 0, NI_NUMERICHOST) != 0) {
    return "";
  }
  const std::string host = text;
  // Debian gives a machine's own name the address 127.0.1.1.
  if (absl::StartsWith(host, "127.") || host == "::1" || IsEverywhere(host)) return "";
  const int fd = ListenAt(address.address, address.size);
  if (fd < 0) return "";
  close(fd);
  return host;
}

}  // namespace

std::string AddressesToListenAt(const std::string& advertised_host) {
  std::string addresses;
  for (const Address& address : Resolve(advertised_host)) {
    const std::string own = OwnAddressText(address);
    if (!own.empty()) absl::StrAppend(&addresses, own, ",");
  }
  return addresses.empty() ? "0.0.0.0" : addresses + "127.0.0.1,::1";
}

int PortOf(int fd) {
  sockaddr_storage address{};
  socklen_t size = sizeof(address);
  if (getsockname(fd, reinterpret_cast<sockaddr*>(&address), &size) != 0) return 0;
  return ntohs(address.ss_family == AF_INET6 ? reinterpret_cast<sockaddr_in6*>(&address)->sin6_port
                                             : reinterpret_cast<sockaddr_in*>(&address)->sin_port);
}

// The socket stays bound and never listens, so another with SO_REUSEADDR can.
absl::StatusOr<int> ReservePort() {
  sockaddr_in any{};
  any.sin_family = AF_INET;
  const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (fd >= 0) {
    SetNumber(fd, SOL_SOCKET, SO_REUSEADDR, 1);
    if (bind(fd, reinterpret_cast<const sockaddr*>(&any), sizeof(any)) == 0) return PortOf(fd);
  }
  const int cause = errno;
  if (fd >= 0) close(fd);
  return absl::UnavailableError(absl::StrCat("cannot find a free port (", strerror(cause),
                                             "): stop other programs, or name the ports"));
}

absl::StatusOr<std::vector<int>> ListenOn(const std::string& host, int port,
                                          const std::string& port_flag) {
  const std::string name = api::WithoutBrackets(host);
  // One socket of IPv6 takes IPv4 as well; without IPv6 in the kernel there is one of IPv4.
  const std::string names = IsEverywhere(name) ? "::" : name;
  std::vector<Address> addresses;
  for (const absl::string_view one : absl::StrSplit(names, ',')) {
    for (const Address& address : Resolve(std::string(one))) addresses.push_back(address);
  }
  std::vector<int> fds;
  int cause = EADDRNOTAVAIL;
  const auto listen_at = [&](Address address) {
    SetPort(&address.address, port);
    const int fd = ListenAt(address.address, address.size);
    if (fd < 0) {
      cause = errno;
      return;
    }
    fds.push_back(fd);
    if (port == 0) port = PortOf(fd);
  };
  for (const Address& address : addresses) {
    listen_at(address);
    // Another address of the name may not be this machine's; a port that is taken is taken.
    if (cause == EADDRINUSE) break;
  }
  if (fds.empty() && IsEverywhere(name) && cause != EADDRINUSE) {
    for (const Address& address : Resolve("0.0.0.0")) listen_at(address);
  }
  if (!fds.empty() && cause != EADDRINUSE) return fds;
  CloseAll(fds);
  const std::string first = name.substr(0, name.find(','));
  return absl::UnavailableError(absl::StrCat("cannot listen on ", api::JoinHostPort(first, port),
                                             ": ", CauseText(cause, first, port_flag)));
}

}  // namespace rasputin::server
