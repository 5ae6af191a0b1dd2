// See tcp_socket.h.

#include "client/cli/bench/tcp_socket.h"

#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/resource.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "api/route/host_port.h"

namespace rasputin::client {
namespace {

constexpr int kConnectPatienceMs = 5000;

void SetOption(int descriptor, int option, int value) {
  setsockopt(descriptor, IPPROTO_TCP, option, &value, sizeof(value));
}

// Returns 0 or the number of the error.
int AwaitConnection(int descriptor) {
  pollfd wanted = {descriptor, POLLOUT, 0};
  int error = ETIMEDOUT;
  socklen_t length = sizeof(error);
  if (poll(&wanted, 1, kConnectPatienceMs) == 1) {
    getsockopt(descriptor, SOL_SOCKET, SO_ERROR, &error, &length);
  }
  return error;
}

absl::Status ToStatus(const std::string& address, int error) {
  if (error == 0) return absl::OkStatus();
  return absl::UnavailableError(absl::StrCat(
      "no connection to ", address, ": ", std::strerror(error),
      error == EMFILE ? "; use fewer --connections" : "; check that a server listens there"));
}

}  // namespace

TcpSocket::~TcpSocket() {
  if (descriptor_ >= 0) close(descriptor_);
}

absl::Status TcpSocket::Connect(const std::string& target) {
  // An address may have the form of a gRPC target.
  absl::string_view rest = target;
  if (absl::StartsWith(rest, "unix:/") && absl::ConsumePrefix(&rest, "unix:")) {
    sockaddr_un local = {};
    local.sun_family = AF_UNIX;
    rest.copy(local.sun_path, sizeof(local.sun_path) - 1);
    std::memcpy(&peer_, &local, sizeof(local));
    peer_length_ = sizeof(local);
    Reconnect();
    return ToStatus(target, error_);
  }
  for (const char* scheme : {"dns:///", "ipv4:", "ipv6:"}) absl::ConsumePrefix(&rest, scheme);
  const std::string address(rest);
  const size_t colon = address.rfind(':');
  const std::string host = api::WithoutBrackets(address.substr(0, colon));
  addrinfo hints = {};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  const int code = getaddrinfo(host.c_str(), address.substr(colon + 1).c_str(), &hints, &found);
  if (code != 0) {
    return absl::UnavailableError(absl::StrCat("cannot resolve ", address, ": ", gai_strerror(code),
                                               "; give addresses as HOST:PORT"));
  }
  for (const addrinfo* one = found; one != nullptr; one = one->ai_next) {
    std::memcpy(&peer_, one->ai_addr, one->ai_addrlen);
    peer_length_ = one->ai_addrlen;
    Reconnect();
    if (error_ == 0) error_ = AwaitConnection(descriptor_);
    if (error_ == 0) break;
  }
  freeaddrinfo(found);
  return ToStatus(address, error_);
}

void TcpSocket::Reconnect() {
  if (descriptor_ >= 0) close(descriptor_);
  descriptor_ = socket(peer_.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  error_ = descriptor_ < 0 ? errno : 0;
  if (descriptor_ < 0) return;
  SetOption(descriptor_, TCP_NODELAY, 1);
  const int result = connect(descriptor_, reinterpret_cast<const sockaddr*>(&peer_), peer_length_);
  if (result != 0 && errno != EINPROGRESS) error_ = errno;
}

bool TcpSocket::IsAlive() const {
  tcp_info info = {};
  socklen_t length = sizeof(info);
  return getsockopt(descriptor_, IPPROTO_TCP, TCP_INFO, &info, &length) == 0 &&
         (info.tcpi_state == TCP_ESTABLISHED || info.tcpi_state == TCP_SYN_SENT);
}

void TcpSocket::Cork(bool on) { SetOption(descriptor_, TCP_CORK, on ? 1 : 0); }

void AllowManySockets() {
  rlimit limit = {};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  limit.rlim_cur = limit.rlim_max;
  setrlimit(RLIMIT_NOFILE, &limit);
}

}  // namespace rasputin::client
