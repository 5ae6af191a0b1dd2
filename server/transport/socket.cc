// Implements socket.h with recv and sendmsg.

#include "server/transport/socket.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstring>

#include "absl/strings/string_view.h"

namespace rasputin::server {
namespace {

constexpr size_t kChunksPerWrite = 512;

}  // namespace

Socket::~Socket() {
  if (fd_ >= 0) close(fd_);
}

absl::StatusOr<size_t> Socket::Read(char* into, size_t size) {
  ssize_t count = 0;
  do {
    count = recv(fd_, into, size, 0);
  } while (count < 0 && errno == EINTR);
  if (count > 0) return static_cast<size_t>(count);
  if (count == 0) return absl::UnavailableError("the other side closed the connection");
  if (errno == EAGAIN) return size_t{0};
  return absl::UnavailableError(strerror(errno));
}

absl::Status Socket::Write(absl::Cord* bytes) {
  while (!bytes->empty()) {
    iovec chunks[kChunksPerWrite];
    msghdr message{};
    message.msg_iov = chunks;
    for (const absl::string_view chunk : bytes->Chunks()) {
      chunks[message.msg_iovlen] = {const_cast<char*>(chunk.data()), chunk.size()};
      if (++message.msg_iovlen == kChunksPerWrite) break;
    }
    const ssize_t count = sendmsg(fd_, &message, MSG_NOSIGNAL);
    if (count >= 0) {
      bytes->RemovePrefix(static_cast<size_t>(count));
    } else if (errno == EAGAIN) {
      break;
    } else if (errno != EINTR) {
      return absl::UnavailableError(strerror(errno));
    }
  }
  return absl::OkStatus();
}

void Socket::EndWriting() { shutdown(fd_, SHUT_WR); }

void Socket::LimitUnacknowledgedTime(consensus::Duration limit) {
  const int limit_ms = static_cast<int>(limit / std::chrono::milliseconds(1));
  setsockopt(fd_, IPPROTO_TCP, TCP_USER_TIMEOUT, &limit_ms, sizeof(limit_ms));
}

}  // namespace rasputin::server
