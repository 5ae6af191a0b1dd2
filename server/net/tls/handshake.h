// Takes one connection from its first byte to the end of its TLS handshake, within a time limit.
//
// A connection that was accepted has no state in OpenSSL until its first record has arrived and
// Begin is called. The class belongs to the socket side of its queue, and removes itself.

#ifndef RASPUTIN_SERVER_NET_TLS_HANDSHAKE_H_
#define RASPUTIN_SERVER_NET_TLS_HANDSHAKE_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "consensus/core/types.h"
#include "server/net/tls/session.h"
#include "server/net/tls/trust.h"
#include "server/net/transport/event_queue.h"
#include "server/net/transport/socket.h"

namespace rasputin::server {

class Handshake final : public Watcher {
 public:
  struct Hooks {
    // The handshake of an accepted connection waits for Begin.
    std::function<void(uint64_t id, const std::string& address)> waits;
    // Is called once. The socket is encrypted if the status is OK. The codes are those of
    // Session::Handshake and HandshakeLog, and CANCELLED if the other side left without a word.
    // After UNIMPLEMENTED on an accepted connection, all of its input is still unread.
    std::function<void(uint64_t id, Socket socket, const absl::Status& status)> done;
  };

  // The side that connects begins by itself.
  Handshake(Socket socket, const Trust* trust, Session::Options options, Hooks hooks);

  void Begin();
  void End(const absl::Status& status);

 private:
  void OnAdded() override;
  void OnReady(uint32_t events) override;
  void OnTimer(consensus::Instant now) override;
  void LookAtFirstRecord(bool hung_up);
  void Continue();

  Socket socket_;
  const Trust* const trust_;
  const Session::Options options_;
  const Hooks hooks_;
  const consensus::Instant deadline_;
  bool waits_ = false;
  std::unique_ptr<Session> session_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TLS_HANDSHAKE_H_
