// A connection to another node that carries exactly one gRPC stream, and ends with it.
//
// A proxy may accept the connection and answer its pings, so only messages show that the other node
// lives [S-18]. The first one is due within 15 s. A node that has sent an empty one, a heartbeat,
// must then never be silent for that long. Other nodes are only pinged.
//
// The class belongs to the socket side of its queue. It does not reconnect.

#ifndef RASPUTIN_SERVER_NET_TRANSPORT_CLIENT_CONNECTION_H_
#define RASPUTIN_SERVER_NET_TRANSPORT_CLIENT_CONNECTION_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "consensus/core/types.h"
#include "server/net/transport/connection.h"
#include "server/net/transport/socket.h"

namespace rasputin::server {

class ClientConnection final : public Connection {
 public:
  // These are called on the socket side, and must not call the connection.
  struct Hooks {
    std::function<void()> started;   // The other side speaks HTTP/2, and Send may be called.
    std::function<void()> answered;  // The first message has arrived. All messages are dropped.
    std::function<void(consensus::Duration blocked)> written;  // See Send.
    std::function<void(const std::string& reason)> ended;
  };

  // This is the reason of the end if the other node has been silent for too long.
  static constexpr char kSilent[] = "the other node has sent nothing for 15 s";

  ClientConnection(Socket socket, const std::string& authority, const std::string& path,
                   Hooks hooks);

  // With `report`, the hook `written` is called when the socket has taken all messages. It learns
  // for how long they have waited for room there.
  void Send(absl::Cord message, bool report);
  // The socket is full once it holds this many bytes that it has not begun to send.
  void LimitUnsent(size_t bytes) { socket().LimitUnsentBytes(static_cast<int>(bytes)); }
  void CloseAt(consensus::Instant at) { WakeAt(closes_at_ = at); }

 private:
  void OnHeader(StreamState* stream, absl::string_view name, absl::string_view value) override;
  void OnWritten(StreamState*) override {}
  void OnFlush() override;
  void OnStreamClosed(StreamState* stream, uint32_t error) override;
  void OnTimer(consensus::Instant now) override;
  void Dispatch() override;
  void OnEnd(const std::string& reason) override;

  const Hooks hooks_;
  StreamState stream_;
  bool started_ = false;
  bool answered_ = false;
  bool report_ = false;
  std::optional<consensus::Instant> blocked_since_;  // It is set only while a report is owed.
  consensus::Instant closes_at_ = consensus::Instant::max();
  bool has_heartbeats_ = false;
  // Counting looks instead of time keeps a pause of this process from passing for silence.
  int silent_looks_ = 0;
  consensus::Instant looks_at_{};
  std::string reason_;  // Why the other side ended the stream, if it has said so.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TRANSPORT_CLIENT_CONNECTION_H_
