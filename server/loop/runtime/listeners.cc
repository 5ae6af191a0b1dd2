// Implements the options of the ports and their shutdown.

#include "server/loop/runtime/listeners.h"

#include <glog/logging.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "absl/status/statusor.h"
#include "consensus/core/types.h"
#include "server/loop/runtime/executor_count.h"
#include "server/net/accept/descriptor_limit.h"
#include "server/net/accept/listen.h"
#include "server/net/peer/peer_caller.h"
#include "server/net/rpc/port_options.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

// Calls that are under way get this long to be answered after leaderships were handed over.
constexpr consensus::Duration kGraceForCalls = std::chrono::milliseconds(500);
constexpr consensus::Duration kFinishWritesMax = std::chrono::minutes(1);
// Connections stay open this long after their calls were cut off, so that the answers arrive.
constexpr consensus::Duration kGraceForCutOff = std::chrono::milliseconds(250);
// A port may take this long to close after everything on it was cancelled.
constexpr consensus::Duration kShutdownWaitMax = std::chrono::seconds(1);

PortOptions ClientPortOptions(const Flags& flags, const ConnectionShares& shares,
                              AcceptLoop* accept_loop, const Listeners::Handlers& handlers) {
  PortOptions options;
  options.host = flags.listen_host;
  options.port = flags.cli_port;
  options.port_flag = "--cli-port";
  options.message_bytes_max = flags.message_bytes_max;
  options.memory_bytes = flags.client_memory_bytes;
  options.streams_max = flags.connection_streams_max;
  options.accept_loop = accept_loop;
  options.handshaker = handlers.handshaker;
  options.troubles = handlers.troubles;
  options.is_sick = handlers.is_sick;
  options.keyspace_tls = handlers.keyspace_tls;
  options.meter_of = handlers.meter_of;
  options.name = "clients";
  options.connections_max = shares.clients;
  options.connections_advice =
      "let clients share connections, also those of etcd, which take the same places, or raise "
      "--connections-max and the limit of descriptors";
  return options;
}

PortOptions PeerPortOptions(const Flags& flags, const ConnectionShares& shares,
                            AcceptLoop* accept_loop, const Listeners::Handlers& handlers) {
  PortOptions options = ClientPortOptions(flags, shares, accept_loop, handlers);
  options.port = flags.peer_port;
  options.port_flag = "--peer-port";
  options.memory_bytes = flags.peer_memory_bytes;
  options.keyspace_tls = nullptr;
  options.name = "peers";
  options.connections_max = shares.peers;
  options.connections_advice =
      "only nodes should reach this port; for more of them raise the limit of descriptors";
  return options;
}

}  // namespace

absl::Status Listeners::Listen(const Flags& flags, Handlers handlers) {
  const uint64_t descriptors = RaiseDescriptorLimit();
  const ConnectionShares shares = ShareDescriptors(descriptors, flags.connections_max);
  const std::string shortage = DescribeShortage(descriptors, flags.connections_max);
  LOG_IF(WARNING, !shortage.empty())
      << "This node may open too few files: " << shortage << ". event=too-few-files";
  const size_t executors = flags.executors != 0 ? flags.executors : ExecutorsFor(UsableCores());
  absl::StatusOr<std::unique_ptr<ClientPort>> client_port =
      ClientPort::Listen(ClientPortOptions(flags, shares, &accept_loop_, handlers),
                         {handlers.catalog->frequent(), handlers.catalog->others(),
                          Catalog::endless(), handlers.catalog->of_etcd()},
                         handlers.client_calls, executors, handlers.direct_servers, handlers.guard);
  if (!client_port.ok()) return client_port.status();
  client_port_ = *std::move(client_port);

  absl::StatusOr<std::unique_ptr<PeerListener>> listener =
      PeerListener::Listen(PeerPortOptions(flags, shares, &accept_loop_, handlers),
                           {{kReplicatePath, handlers.replication, client_queues().front()},
                            {kLeasesPath, handlers.leases, nullptr}},
                           std::move(handlers.peer_calls), std::move(handlers.peer_claims),
                           handlers.guard.has_value() ? handlers.guard->audit : nullptr);
  if (!listener.ok()) return listener.status();
  peer_listener_ = *std::move(listener);

  absl::StatusOr<std::vector<int>> sockets =
      ListenOn(flags.http_host, flags.http_port, "--http-port");
  if (!sockets.ok()) return sockets.status();
  absl::StatusOr<std::unique_ptr<api::HttpServer>> http = api::HttpServer::Start(
      *std::move(sockets),
      {std::move(handlers.pages), std::move(handlers.other_pages), shares.http});
  if (!http.ok()) return http.status();
  http_server_ = *std::move(http);
  return absl::OkStatus();
}

void Listeners::Serve() {
  client_port_->Serve();
  peer_listener_->Serve();
}

// Every wait is bounded, because a call may wait for a quorum that never comes back.
void Listeners::Stop(const std::function<void()>& finish_writes) {
  client_port_->BeginShutdown(kGraceForCalls + kFinishWritesMax + kGraceForCutOff);
  const bool drained = client_port_->AwaitShutdown(kGraceForCalls);
  finish_writes();
  if (!drained) {
    size_t cut = 0;
    loop_->Run([this, &cut] { cut = client_port_->CutOff(); });
    client_port_->BeginShutdown(kGraceForCutOff);
    LOG(WARNING) << "The node cut off " << cut << " calls that had no answer "
                 << kGraceForCalls.count() / 1000000
                 << " ms after the end was announced, and every open stream. event=calls-cut-off";
    if (!client_port_->AwaitShutdown(kShutdownWaitMax)) {
      LOG(WARNING)
          << "The client port does not close; it is left to the system. event=port-left-open";
    }
  }
  if (!peer_listener_->Shutdown(kShutdownWaitMax)) {
    LOG(WARNING)
        << "Calls of other nodes have not ended; they are left to the system. event=port-left-open";
  }
  http_server_.reset();
}

std::string Listeners::Trouble() const { return accept_loop_.Trouble(Now()); }

}  // namespace rasputin::server
