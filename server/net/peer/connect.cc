// Implements connect.h.

#include "server/net/peer/connect.h"

#include <memory>
#include <utility>

#include "absl/status/statusor.h"
#include "server/net/tls/handshaker.h"
#include "server/net/transport/socket.h"

namespace rasputin::server {
namespace {

void OnHandshake(EventQueue* queue, NodeTarget target, const Dialer::Done& done,
                 absl::StatusOr<Socket> socket) {
  // A node without TLS answers at once. Silence means a stall, which is no reason for plaintext.
  if (socket.ok() || absl::IsDeadlineExceeded(socket.status()) || target.needs_tls ||
      !target.handshaker->takes_plaintext()) {
    return done(std::move(socket));
  }
  target.handshaker = nullptr;
  ConnectToNode(queue, target, done);
}

}  // namespace

void ConnectToNode(EventQueue* queue, const NodeTarget& target, const Dialer::Done& done) {
  const auto return_to_queue = [queue, target, done](absl::StatusOr<Socket> socket) {
    queue->Post([queue, target, done, result = std::move(socket)]() mutable {
      OnHandshake(queue, target, done, std::move(result));
    });
    queue->Interrupt();
  };
  const auto dialed = [target, done, return_to_queue](absl::StatusOr<Socket> socket) {
    if (socket.ok() && target.on_accepted) target.on_accepted();
    if (!socket.ok() || target.handshaker == nullptr) return done(std::move(socket));
    target.handshaker->Connect(*std::move(socket), target.address, return_to_queue);
  };
  queue->Add(std::make_unique<Dialer>(target.found, target.connect_max, dialed));
}

}  // namespace rasputin::server
