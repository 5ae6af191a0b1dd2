// Opens and closes the three network ports of a node: for clients, for peers and for HTTP.
//
// It does not poll the queues of the gRPC ports; StoreRuntime's threads do. Like the node, it is
// not destroyed once it serves. Any thread may call Trouble. The other methods are for the thread
// that starts and stops the node.

#ifndef RASPUTIN_SERVER_LOOP_RUNTIME_LISTENERS_H_
#define RASPUTIN_SERVER_LOOP_RUNTIME_LISTENERS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "api/console/http/http_server.h"
#include "server/loop/runtime/loop_access.h"
#include "server/net/accept/accept_loop.h"
#include "server/net/peer/peer_listener.h"
#include "server/net/rpc/client_port.h"
#include "server/net/rpc/guard_options.h"
#include "server/net/rpc/server_call.h"
#include "server/net/services/catalog.h"
#include "server/os/flags/flags.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {

class EventQueue;
class Handshaker;
class KeyspaceMeter;
class KeyspaceTls;
class TroubleTally;

class Listeners {
 public:
  // These receive what arrives at the ports, and must live as long as the ports do.
  struct Handlers {
    const Catalog* catalog = nullptr;
    CallSink* client_calls = nullptr;
    DirectServerFactory direct_servers;   // It may be empty.
    std::optional<GuardOptions> guard;    // Without it, no permissions are checked.
    TroubleTally* troubles = nullptr;     // It may be null.
    std::function<bool()> is_sick;        // See PortOptions.
    KeyspaceTls* keyspace_tls = nullptr;  // See PortOptions.
    std::function<std::shared_ptr<KeyspaceMeter>(uint64_t keyspace)> meter_of;  // Likewise.
    FrameSink* replication = nullptr;
    FrameSink* leases = nullptr;
    std::vector<InboundCallMethod> peer_calls;
    Handshaker* handshaker = nullptr;  // With null, the ports take only plaintext.
    ClaimCheck peer_claims;
    std::map<std::string, api::HttpServer::Handler> pages;
    api::HttpServer::LateHandler other_pages;  // It may be empty.
  };

  // The registry and the event loop must outlive this object.
  Listeners(MetricsRegistry* registry, LoopAccess* loop) : loop_(loop), accept_loop_(registry) {}

  // Binds all ports. Pages are served at once, while gRPC calls wait for Serve.
  absl::Status Listen(const Flags& flags, Handlers handlers);
  void Serve();
  // Closes all ports within a bounded time, and cuts off calls that get no answer. The queues must
  // be polled until it returns. `finish_writes` runs when the clients' calls have had their time,
  // and before any call or stream of another node is cut off. It may take a minute.
  void Stop(const std::function<void()>& finish_writes = [] {});

  // The queues exist once Listen has succeeded. The first client queue also carries replication.
  std::vector<EventQueue*> client_queues() { return client_port_->queues(); }
  EventQueue* peer_queue() { return peer_listener_->queue(); }
  std::vector<ClientTally::Group> ListClients(consensus::Duration wait) {
    return client_port_->ListClients(wait);
  }
  ClientPort* client_port() { return client_port_.get(); }
  // Returns why connections are not being accepted, or an empty string.
  std::string Trouble() const;

 private:
  LoopAccess* const loop_;
  AcceptLoop accept_loop_;
  std::unique_ptr<ClientPort> client_port_;
  std::unique_ptr<PeerListener> peer_listener_;
  std::unique_ptr<api::HttpServer> http_server_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_LOOP_RUNTIME_LISTENERS_H_
