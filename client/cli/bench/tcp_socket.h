// Owns a non-blocking TCP connection to one address, and makes it anew on request.
//
// The class is not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_BENCH_TCP_SOCKET_H_
#define RASPUTIN_CLIENT_CLI_BENCH_TCP_SOCKET_H_

#include <sys/socket.h>

#include <string>

#include "absl/status/status.h"

namespace rasputin::client {

class TcpSocket {
 public:
  TcpSocket() = default;
  ~TcpSocket();
  TcpSocket(const TcpSocket&) = delete;
  TcpSocket& operator=(const TcpSocket&) = delete;

  // Tries each address of HOST:PORT, and waits a few seconds at most for each.
  absl::Status Connect(const std::string& target);
  // Begins a new connection to the address that Connect tried last. It does not wait.
  void Reconnect();
  // Returns true while the connection is open or being made.
  bool IsAlive() const;
  // A corked socket sends only full packets.
  void Cork(bool on);
  // Is negative if no socket could be made.
  int descriptor() const { return descriptor_; }

 private:
  int descriptor_ = -1;
  int error_ = 0;  // Says why Reconnect failed.
  sockaddr_storage peer_ = {};
  socklen_t peer_length_ = 0;
};

// Raises the limit of open descriptors as far as the process may.
void AllowManySockets();

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_BENCH_TCP_SOCKET_H_
