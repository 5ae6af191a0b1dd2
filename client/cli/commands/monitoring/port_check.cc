// See port_check.h.

#include "client/cli/commands/monitoring/port_check.h"

#include <netdb.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdint>
#include <optional>
#include <system_error>

#include "absl/strings/match.h"
#include "absl/strings/string_view.h"
#include "api/route/host_port.h"

namespace rasputin::client {
namespace {

constexpr int kPortPatienceMs = 2000;
// A client of HTTP/2 begins with this text and a SETTINGS frame, and a server with such a frame.
constexpr char kGreeting[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0";
constexpr char kSettingsFrame = 4;
constexpr char kTlsAlert = 0x15;

bool BecomesReady(int descriptor, int16_t event) {
  pollfd wanted = {descriptor, event, 0};
  return poll(&wanted, 1, kPortPatienceMs) == 1;
}

// Returns 0 or an errno.
int ConnectTo(int descriptor, const addrinfo& to) {
  if (connect(descriptor, to.ai_addr, to.ai_addrlen) == 0) return 0;
  if (errno != EINPROGRESS) return errno;
  if (!BecomesReady(descriptor, POLLOUT)) return ETIMEDOUT;
  int error = 0;
  socklen_t size = sizeof(error);
  return getsockopt(descriptor, SOL_SOCKET, SO_ERROR, &error, &size) == 0 ? error : errno;
}

PortFinding::Kind Greet(int descriptor) {
  send(descriptor, kGreeting, sizeof(kGreeting) - 1, MSG_NOSIGNAL);
  if (!BecomesReady(descriptor, POLLIN)) return PortFinding::kSilent;
  std::array<char, 64> bytes{};
  const ssize_t size = recv(descriptor, bytes.data(), bytes.size(), 0);
  if (size <= 0 || bytes[0] == kTlsAlert) return PortFinding::kClosed;
  if (bytes[0] == 0 && bytes[3] == kSettingsFrame) return PortFinding::kHttp2;
  return absl::StartsWith(absl::string_view(bytes.data(), bytes.size()), "HTTP/1")
             ? PortFinding::kHttp1
             : PortFinding::kOtherProtocol;
}

PortFinding CheckAddress(const addrinfo& to) {
  const int descriptor = socket(to.ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  const int error = descriptor < 0 ? errno : ConnectTo(descriptor, to);
  PortFinding finding = {PortFinding::kNoRoute, std::generic_category().message(error)};
  if (error == 0) finding.kind = Greet(descriptor);
  if (error == ECONNREFUSED) finding.kind = PortFinding::kRefused;
  if (error == ETIMEDOUT) finding.kind = PortFinding::kNoReply;
  if (descriptor >= 0) close(descriptor);
  return finding;
}

}  // namespace

PortFinding CheckPort(const std::string& endpoint) {
  const std::optional<api::HostPort> where = api::SplitHostPort(endpoint);
  if (!where.has_value()) return {PortFinding::kUnknownName, "it is not HOST:PORT"};
  addrinfo wanted = {};
  wanted.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  const int error =
      getaddrinfo(where->host.c_str(), std::to_string(where->port).c_str(), &wanted, &found);
  if (error != 0) return {PortFinding::kUnknownName, gai_strerror(error)};
  PortFinding best;
  for (const addrinfo* one = found; one != nullptr; one = one->ai_next) {
    const PortFinding finding = CheckAddress(*one);
    if (finding.kind > best.kind) best = finding;
  }
  freeaddrinfo(found);
  return best;
}

}  // namespace rasputin::client
