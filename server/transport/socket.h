// Owns a TCP socket that does not block. All bytes of a connection pass through Read and Write.
//
// The class knows nothing of HTTP/2, and is not thread-safe.

#ifndef RASPUTIN_SERVER_TRANSPORT_SOCKET_H_
#define RASPUTIN_SERVER_TRANSPORT_SOCKET_H_

#include <cstddef>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "consensus/core/types.h"

namespace rasputin::server {

class Socket {
 public:
  Socket() = default;
  explicit Socket(int fd) : fd_(fd) {}
  Socket(Socket&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  Socket& operator=(Socket&& other) noexcept {
    std::swap(fd_, other.fd_);
    return *this;
  }
  ~Socket();

  int fd() const { return fd_; }

  // Returns how many bytes it read. Fewer than `size` mean that no more are waiting. The end of the
  // connection is an error.
  absl::StatusOr<size_t> Read(char* into, size_t size);
  // Removes from `bytes` what the network takes. If some remain, the socket is full.
  absl::Status Write(absl::Cord* bytes);
  // Tells the other side that no more bytes follow.
  void EndWriting();
  // Breaks the connection when written bytes stay unacknowledged for `limit`.
  void LimitUnacknowledgedTime(consensus::Duration limit);

 private:
  int fd_ = -1;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_TRANSPORT_SOCKET_H_
