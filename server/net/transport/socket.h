// Owns a TCP socket that does not block. All bytes of a connection pass through Read and Write.
//
// After a handshake (server/net/tls), the socket has a cipher. Read and Write still deal in
// plaintext. The class knows nothing of HTTP/2, and is not thread-safe.

#ifndef RASPUTIN_SERVER_NET_TRANSPORT_SOCKET_H_
#define RASPUTIN_SERVER_NET_TRANSPORT_SOCKET_H_

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "api/identity/identity.h"
#include "consensus/core/types.h"
#include "server/net/transport/remote.h"

namespace rasputin::server {

class Socket {
 public:
  // This leaves room for a record of TLS that an earlier call has received in part.
  static constexpr size_t kReadBytesMin = 32 << 10;

  // Does the work of the socket's methods of the same names on an encrypted connection.
  class Cipher {
   public:
    virtual ~Cipher() = default;
    virtual absl::StatusOr<size_t> Read(char* into, size_t size, bool* may_have_more) = 0;
    virtual absl::Status Write(absl::Cord* bytes) = 0;
    virtual void EndWriting() = 0;
    virtual bool IsDistrusted() = 0;
    // Returns whether Read has something to do after a Write, although no bytes have arrived.
    virtual bool HasInput() const { return false; }
    virtual size_t held_bytes() const { return 0; }
    virtual bool HasAgreedOnHttp2() const { return false; }
  };

  Socket() = default;
  // The remote address stays empty if `fd` is not connected yet.
  explicit Socket(int fd);
  Socket(Socket&& other) noexcept { *this = std::move(other); }
  Socket& operator=(Socket&& other) noexcept;
  ~Socket();
  // Returns a socket whose bytes all pass through `layer`, which owns `below`.
  static Socket Over(const Socket& below, std::unique_ptr<Cipher> layer);

  int fd() const { return fd_; }
  const Remote& remote() const { return remote_; }
  void SetEtcdPort(std::shared_ptr<const EtcdPort> etcd_port) {
    remote_.etcd_port = std::move(etcd_port);
  }
  void SetCommonName(std::string name) { remote_.common_name = std::move(name); }
  // Passes all further bytes through `cipher`. The other side has proved `identity`, if it is set.
  void Encrypt(std::unique_ptr<Cipher> cipher, std::optional<api::Identity> identity);
  // Returns whether the node has ceased to trust the other side's certificate. Read and Write then
  // fail, at once or after a short grace.
  bool IsDistrusted() const { return cipher_ != nullptr && cipher_->IsDistrusted(); }
  // Returns whether the TLS handshake has chosen HTTP/2 by ALPN.
  bool HasAgreedOnHttp2() const { return cipher_ != nullptr && cipher_->HasAgreedOnHttp2(); }
  // Returns roughly how much memory a layer holds.
  size_t held_bytes() const { return cipher_ == nullptr ? 0 : cipher_->held_bytes(); }

  // Returns how many bytes it read. `size` is at least kReadBytesMin. The end of the connection is
  // an error.
  absl::StatusOr<size_t> Read(char* into, size_t size);
  // Returns whether the last Read may have left input, of which epoll will not tell again. That
  // can be so even if it read nothing, and with a layer also after a Write.
  bool may_have_more() const { return may_have_more_; }
  // Removes from `bytes` what the network takes. If some remain, the socket is full, and the bytes
  // of the next call must begin with them.
  absl::Status Write(absl::Cord* bytes);
  // Tells the other side that no more bytes follow.
  void EndWriting();
  // Breaks the connection when written bytes stay unacknowledged for `limit`.
  void LimitUnacknowledgedTime(consensus::Duration limit);
  // Makes the socket full when about `bytes` wait in the kernel that have not been sent yet.
  void LimitUnsentBytes(int bytes);

 private:
  int fd_ = -1;
  bool owns_fd_ = true;
  bool may_have_more_ = false;
  std::unique_ptr<Cipher> cipher_;
  Remote remote_;
};

// Reads from `fd` without a cipher. Returns 0 if no bytes are waiting, and an error at the end.
absl::StatusOr<size_t> ReceiveBytes(int fd, char* into, size_t size);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TRANSPORT_SOCKET_H_
