// Connects to the first of several addresses that accepts, trying one after the other.
//
// The class belongs to the socket side of its queue, and removes itself when it is done.

#ifndef RASPUTIN_SERVER_NET_TRANSPORT_DIALER_H_
#define RASPUTIN_SERVER_NET_TRANSPORT_DIALER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "consensus/core/types.h"
#include "server/net/transport/event_queue.h"
#include "server/net/transport/host_resolver.h"
#include "server/net/transport/socket.h"

namespace rasputin::server {

class Dialer final : public Watcher {
 public:
  // The message of an error is the system's. It says that the connection was refused only if no
  // address was silent, because somebody may listen behind a silent one.
  using Done = std::function<void(absl::StatusOr<Socket>)>;

  // Each address gets `timeout`. `done` is called once, in a round of the queue.
  Dialer(std::vector<SocketAddress> addresses, consensus::Duration timeout, Done done)
      : Watcher(/*urgent=*/true),
        addresses_(std::move(addresses)),
        timeout_(timeout),
        done_(std::move(done)) {}

 private:
  void OnAdded() override { Schedule(); }
  void OnReady(uint32_t events) override;
  void OnTimer(consensus::Instant) override { OnReady(0); }
  // Begins or checks the attempt at the present address. Returns 0, EINPROGRESS or its error.
  int Try();

  const std::vector<SocketAddress> addresses_;
  const consensus::Duration timeout_;
  const Done done_;
  size_t index_ = 0;
  Socket socket_;
  consensus::Instant gives_up_at_;
  int error_ = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TRANSPORT_DIALER_H_
