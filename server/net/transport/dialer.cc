// Implements dialer.h.

#include "server/net/transport/dialer.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include <cerrno>
#include <cstring>

#include "absl/status/status.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {

int Dialer::Try() {
  if (socket_.fd() < 0) {
    const SocketAddress& address = addresses_[index_];
    const int fd = socket(address.bytes.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) return errno;
    socket_ = Socket(fd);
    const int on = 1;
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    // The port that this socket gets must not keep a node on the same machine from listening there.
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
    gives_up_at_ = Now() + timeout_;
    const int result = connect(fd, reinterpret_cast<const sockaddr*>(&address.bytes), address.size);
    if ((result != 0 && errno != EINPROGRESS) || !Watch(fd, EPOLLOUT)) return errno;
  }
  pollfd state{socket_.fd(), POLLOUT, 0};
  if (poll(&state, 1, 0) <= 0) return Now() < gives_up_at_ ? EINPROGRESS : ETIMEDOUT;
  int error = 0;
  socklen_t size = sizeof(error);
  return getsockopt(socket_.fd(), SOL_SOCKET, SO_ERROR, &error, &size) == 0 ? error : errno;
}

void Dialer::OnReady(uint32_t) {
  for (; index_ < addresses_.size(); ++index_) {
    const int error = Try();
    if (error == EINPROGRESS) return WakeAt(gives_up_at_);
    Unwatch(socket_.fd());
    if (error == 0) {
      Remove();
      return done_(std::move(socket_));
    }
    socket_ = Socket();
    if (error == ETIMEDOUT || (error_ != ETIMEDOUT && error_ != ECONNREFUSED)) error_ = error;
  }
  Remove();
  done_(absl::UnavailableError(strerror(error_)));
}

}  // namespace rasputin::server
