// Runs TLS handshakes on one thread, so that they delay neither leases nor calls.
//
// Each port has its own budget of handshakes, and those between nodes run first. The class is
// thread-safe. It calls all callbacks on its thread, where they must not block.

#ifndef RASPUTIN_SERVER_NET_TLS_HANDSHAKER_H_
#define RASPUTIN_SERVER_NET_TLS_HANDSHAKER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "consensus/core/types.h"
#include "server/net/tls/handshake_log.h"
#include "server/net/tls/trust.h"
#include "server/net/transport/queue_thread.h"
#include "server/net/transport/socket.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {

class Handshaker {
 public:
  enum class Port : uint8_t { kClients, kPeers };
  struct Options {
    bool takes_plaintext = false;
    bool client_certificate_required = false;
  };
  // Represents the owner of a port's connections.
  struct Receiver {
    std::function<void(Socket)> take;
    // Some of its sockets may be distrusted now.
    std::function<void()> review;
  };
  using Done = std::function<void(absl::StatusOr<Socket>)>;

  // The trust and the registry must outlive this object.
  Handshaker(const Trust* trust, const Options& options, MetricsRegistry* registry);
  // Makes one that only accepts clients of keyspaces. Each socket's listener says whom to trust.
  explicit Handshaker(MetricsRegistry* registry);

  const Trust& trust() const { return *trust_; }
  bool takes_plaintext() const { return options_.takes_plaintext; }

  // Replaces the receiver of a port. The earlier one gets no call after this returns. With an empty
  // one, new connections are closed.
  void SetReceiver(Port port, Receiver receiver);
  // Gives an accepted socket to the port's receiver once it is ready for HTTP/2, or refuses it.
  void Accept(Port port, Socket socket);
  // Encrypts a socket that is connected to `address`, if a node of that name is there. The errors
  // are those of Handshake.
  void Connect(Socket socket, const std::string& address, Done done);
  // Must follow a change of the trust's credentials.
  void ReviewConnections();
  // Returns the address of a caller whose handshake at the port for peers has failed within the
  // last three seconds. One that has sent nothing does not count.
  std::optional<std::string> LastRefusedPeer() const;
  // Ends the thread. No callback runs afterwards.
  void Stop() { thread_.Stop(); }

 private:
  class Listener;
  struct Rules;

  void AddListener(Port port, const std::string& name, const Rules& rules,
                   MetricsRegistry* registry);
  void HandOver(Port port, Socket socket);

  const Trust* const trust_;
  const Options options_;
  std::optional<HandshakeLog> outgoing_log_;
  std::map<Port, Listener*> listeners_;  // The thread's queue owns them.
  // It guards the receivers and the refused peer, and is held while a receiver is called.
  mutable std::mutex mutex_;
  std::map<Port, Receiver> receivers_;
  std::string refused_peer_;
  consensus::Instant refused_peer_until_ = consensus::Instant::min();
  QueueThread thread_{"handshakes"};
};

// Returns the host of HOST:PORT, or an empty string.
std::string HostOfAddress(const std::string& address);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TLS_HANDSHAKER_H_
