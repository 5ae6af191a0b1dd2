// The door of a gRPC server: its connections come from the process's accept loop, not from gRPC's
// own listener. It also sets the limits and defaults that every port has.
//
// Open, AddTo a builder, Serve once the server has started, Close before it is shut down. OnCall
// may be called from any thread, everything else from one.

#ifndef RASPUTIN_SERVER_RPC_PORT_DOOR_H_
#define RASPUTIN_SERVER_RPC_PORT_DOOR_H_

#include <memory>

#include "absl/status/status.h"
#include "server/accept/accept_loop.h"
#include "server/metrics/metrics.h"
#include "server/rpc/event_queue.h"

namespace grpc {
class ServerBuilder;
class ServerContextBase;
namespace experimental {
class ExternalConnectionAcceptor;
}  // namespace experimental
}  // namespace grpc

namespace rasputin::server {

class PortDoor {
 public:
  PortDoor() = default;
  ~PortDoor();

  // Listens; an error names the address, the cause and the flag to change.
  absl::Status Open(const PortOptions& options);
  void AddTo(grpc::ServerBuilder* builder);
  void Serve();
  // Must come before the server is shut down: gRPC leaks what it is given afterwards.
  void Close();
  // A call has come: its connection is no stranger any more.
  void OnCall(const grpc::ServerContextBase& context);

 private:
  PortOptions options_;
  // Where the process has no loop that serves all its ports.
  std::unique_ptr<MetricsRegistry> own_registry_;
  std::unique_ptr<AcceptLoop> own_loop_;
  int number_ = -1;  // Of the accept loop.
  std::unique_ptr<grpc::experimental::ExternalConnectionAcceptor> acceptor_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_RPC_PORT_DOOR_H_
