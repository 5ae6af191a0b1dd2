// Implements socket.h with recv and sendmsg.

#include "server/net/transport/socket.h"

#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstring>
#include <string>

#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"

namespace rasputin::server {
namespace {

constexpr size_t kChunksPerWrite = 512;

// An IPv4 address reads the same whether an IPv4 or an IPv6 socket has accepted it.
std::string RemoteAddressOf(int fd) {
  sockaddr_storage address{};
  socklen_t size = sizeof(address);
  auto* plain = reinterpret_cast<sockaddr*>(&address);
  char text[NI_MAXHOST];
  if (getpeername(fd, plain, &size) != 0 ||
      getnameinfo(plain, size, text, sizeof(text), nullptr, 0, NI_NUMERICHOST) != 0) {
    return "";
  }
  return std::string(absl::StripPrefix(text, "::ffff:"));
}

}  // namespace

Socket::Socket(int fd) : fd_(fd) { remote_.address = RemoteAddressOf(fd); }

Socket& Socket::operator=(Socket&& other) noexcept {
  std::swap(fd_, other.fd_);
  std::swap(owns_fd_, other.owns_fd_);
  std::swap(may_have_more_, other.may_have_more_);
  std::swap(cipher_, other.cipher_);
  std::swap(remote_, other.remote_);
  return *this;
}

Socket::~Socket() {
  if (fd_ >= 0 && owns_fd_) close(fd_);
}

Socket Socket::Over(const Socket& below, std::unique_ptr<Cipher> layer) {
  Socket socket;
  socket.fd_ = below.fd_;
  socket.owns_fd_ = false;
  socket.may_have_more_ = below.may_have_more_;
  socket.cipher_ = std::move(layer);
  socket.remote_ = below.remote_;
  return socket;
}

void Socket::Encrypt(std::unique_ptr<Cipher> cipher, std::optional<api::Identity> identity) {
  cipher_ = std::move(cipher);
  may_have_more_ = true;  // The handshake may have looked at the first record.
  remote_.encrypted = true;
  remote_.identity = std::move(identity);
}

absl::StatusOr<size_t> Socket::Read(char* into, size_t size) {
  if (cipher_ != nullptr) return cipher_->Read(into, size, &may_have_more_);
  absl::StatusOr<size_t> count = ReceiveBytes(fd_, into, size);
  may_have_more_ = count.ok() && *count == size;
  return count;
}

absl::StatusOr<size_t> ReceiveBytes(int fd, char* into, size_t size) {
  ssize_t count = 0;
  do {
    count = recv(fd, into, size, 0);
  } while (count < 0 && errno == EINTR);
  if (count > 0) return static_cast<size_t>(count);
  if (count == 0) return absl::UnavailableError("the other side closed the connection");
  if (errno == EAGAIN) return size_t{0};
  return absl::UnavailableError(strerror(errno));
}

absl::Status Socket::Write(absl::Cord* bytes) {
  if (cipher_ != nullptr) {
    absl::Status status = cipher_->Write(bytes);
    may_have_more_ |= cipher_->HasInput();
    return status;
  }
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

void Socket::EndWriting() {
  if (cipher_ != nullptr) cipher_->EndWriting();
  shutdown(fd_, SHUT_WR);
}

void Socket::LimitUnacknowledgedTime(consensus::Duration limit) {
  const int limit_ms = static_cast<int>(limit / std::chrono::milliseconds(1));
  setsockopt(fd_, IPPROTO_TCP, TCP_USER_TIMEOUT, &limit_ms, sizeof(limit_ms));
}

void Socket::LimitUnsentBytes(int bytes) {
  setsockopt(fd_, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &bytes, sizeof(bytes));
}

}  // namespace rasputin::server
