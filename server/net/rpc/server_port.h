// What the ports for clients and for peers have in common: it takes sockets from the accept loop,
// divides them over event queues, bounds the memory of their connections and closes them.
//
// A service gives meaning to the streams. The port has no thread. Its methods are for the thread
// that starts and stops the node, and it may be destroyed only when nobody runs its queues.

#ifndef RASPUTIN_SERVER_NET_RPC_SERVER_PORT_H_
#define RASPUTIN_SERVER_NET_RPC_SERVER_PORT_H_

#include <atomic>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "consensus/core/types.h"
#include "server/net/accept/accept_loop.h"
#include "server/net/rpc/client_tally.h"
#include "server/net/rpc/port_options.h"
#include "server/net/transport/etcd_port_budget.h"
#include "server/net/transport/event_queue.h"
#include "server/net/transport/remote.h"
#include "server/net/transport/server_connection.h"
#include "server/net/transport/socket.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {

class ServerPort {
 public:
  // It is called on the socket sides of all queues, and so by several threads at a time.
  class Service {
   public:
    // Admits the call and returns its handler, or finishes the stream and returns null. No message
    // has been read yet. `lane` is the index of the queue that got the connection first.
    virtual std::unique_ptr<StreamHandler> Open(size_t lane, ServerStream* stream) = 0;
    // Returns the queue to which a connection moves if this is its first admitted call, or null.
    virtual EventQueue* HomeOf(const std::string& /*path*/) { return nullptr; }
    // Returns what the clients of a lane have done lately. It is called on that lane's queue.
    virtual std::vector<ClientTally::Group> ListRates(size_t /*lane*/) { return {}; }

   protected:
    ~Service() = default;
  };

  // The port makes `lanes` queues. `homes` are the further ones that HomeOf may return.
  ServerPort(PortOptions options, bool between_nodes, size_t lanes, std::vector<EventQueue*> homes,
             Service* service);
  ~ServerPort();

  EventQueue* queue(size_t lane) const;
  // An error names the address, the cause and the flag to change. Connections wait until Serve.
  absl::Status Listen();
  void Serve();
  // Also listens at `port` for a keyspace, whose connections then have its etcd port in their
  // Remote. A repeat with the same port only sets the limit, and opens a listener again that has
  // failed. These two methods may be called by any one thread at a time, after Serve.
  absl::Status OpenEtcdPort(uint64_t keyspace, const std::string& name, int port,
                            size_t message_bytes_max);
  // Stops listening for the keyspace, and drains its connections.
  void CloseEtcdPort(uint64_t keyspace);
  // Serves a socket that is ready for HTTP/2. Any thread may call it after Listen. Every connection
  // passes here once, after TLS and before any byte of its protocol is read or written.
  void Accept(Socket socket);
  // Returns who is connected or has called lately. It leaves out the queues that do not run within
  // `wait`.
  std::vector<ClientTally::Group> ListClients(consensus::Duration wait);

  // Stops listening and drains all connections. Those that remain after `grace` are closed.
  void BeginShutdown(consensus::Duration grace);
  // Waits at most `wait`, and returns whether all connections have ended.
  bool AwaitShutdown(consensus::Duration wait);

 private:
  class Lane;

  // Takes a socket from the accept loop, and passes it to Accept, through TLS if the port has that.
  void Greet(Socket socket);
  void StopAccepting();
  void DrainDistrusted();
  void OnBufferedBytes(size_t before, size_t now);
  // These two run on the socket side of `queue`.
  std::vector<ServerConnection*> ConnectionsOf(EventQueue* queue) const;
  void Reclaim(EventQueue* queue);

  PortOptions options_;
  EtcdPortBudget etcd_port_budget_;  // It must outlive the lanes.
  const bool between_nodes_;
  Service* const service_;
  std::vector<std::unique_ptr<Lane>> lanes_;
  std::vector<EventQueue*> queues_;  // All that may have connections of this port.
  std::unique_ptr<MetricsRegistry> own_registry_;
  std::unique_ptr<AcceptLoop> own_loop_;
  int number_ = -1;  // The port's number in the accept loop.
  LimitTally* tally_ = nullptr;
  std::map<uint64_t, std::shared_ptr<EtcdPort>> etcd_ports_;  // The key is the keyspace.

  std::atomic<size_t> buffered_bytes_{0};
  std::atomic<size_t> buffering_connections_{0};
  std::vector<std::atomic<bool>> reclaim_posted_;  // For each of `queues_`.
  std::atomic<consensus::Instant> closes_at_{consensus::Instant::max()};

  std::mutex mutex_;  // Guards the rest.
  std::condition_variable ended_;
  std::vector<size_t> connections_;  // How many each lane has.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_RPC_SERVER_PORT_H_
