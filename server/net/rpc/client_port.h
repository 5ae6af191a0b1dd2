// The port for clients. It takes gRPC calls as bytes and hands them to a sink.
//
// The port has one event queue for each executor, and no thread. The deliveries of all its queues
// must run, and calls must be answered, inside one event loop. The queues must be flushed
// afterwards.

#ifndef RASPUTIN_SERVER_NET_RPC_CLIENT_PORT_H_
#define RASPUTIN_SERVER_NET_RPC_CLIENT_PORT_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "consensus/core/types.h"
#include "server/front/ports/keyspace_port.h"
#include "server/net/rpc/client_tally.h"
#include "server/net/rpc/guard_options.h"
#include "server/net/rpc/port_options.h"
#include "server/net/rpc/server_call.h"

namespace rasputin::server {

class EventQueue;

// Is called once for each executor, during Listen. It may be empty, and may return null.
using DirectServerFactory = std::function<std::unique_ptr<DirectServer>()>;

class ClientPort {
 public:
  // The paths of the methods. Any other call is answered with UNIMPLEMENTED.
  struct Methods {
    // These are unary. The sink keeps such a call even if its client cancels it, so that cancelling
    // is no way around the limits on calls.
    std::vector<std::string> frequent;
    std::map<std::string, CallShape> others;
    // These are among the others. Their streams never end, so a shutdown does not wait for them.
    std::vector<std::string> endless;
    // These are among the above. They are served at the ports of keyspaces, and only there. Of all
    // other methods, those ports have only gRPC's health service.
    std::vector<std::string> of_etcd = {};
  };

  // Listens. Calls wait until Serve. The sink must outlive the port. Without `guard`, every
  // caller is anonymous and nothing is checked.
  static absl::StatusOr<std::unique_ptr<ClientPort>> Listen(
      const PortOptions& options, const Methods& methods, CallSink* sink, size_t executors,
      const DirectServerFactory& make_direct,
      const std::optional<GuardOptions>& guard = std::nullopt);
  virtual ~ClientPort() = default;

  virtual std::vector<EventQueue*> queues() = 0;
  virtual void Serve() = 0;
  // See ServerPort::OpenEtcdPort and CloseEtcdPort.
  virtual absl::Status OpenKeyspace(const KeyspaceSlot& slot, int port) = 0;
  virtual void CloseKeyspace(uint64_t keyspace) = 0;
  // See ServerPort::ListClients. It must not be called by an executor.
  virtual std::vector<ClientTally::Group> ListClients(consensus::Duration wait) = 0;
  // Stops listening and tells clients to go elsewhere, without blocking. A pipeline ends once the
  // messages that it has taken are answered. Connections are closed after `grace` at the latest.
  virtual void BeginShutdown(consensus::Duration grace) = 0;
  // Waits at most `wait`, and returns whether every connection has ended.
  virtual bool AwaitShutdown(consensus::Duration wait) = 0;
  // Ends the calls that the sink has with UNAVAILABLE and no ErrorDetail, and refuses later ones.
  // Returns how many it had. It must be called inside the event loop.
  virtual size_t CutOff() = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_RPC_CLIENT_PORT_H_
