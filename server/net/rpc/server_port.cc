// Implements server_port.h.

#include "server/net/rpc/server_port.h"

#include <glog/logging.h>
#include <sys/socket.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <random>
#include <tuple>
#include <utility>

#include "absl/status/statusor.h"
#include "server/net/accept/limit_tally.h"
#include "server/net/accept/listen.h"
#include "server/net/accept/places.h"
#include "server/net/gateway/either_version.h"
#include "server/net/rpc/new_connection_queue.h"
#include "server/net/tls/handshaker.h"
#include "server/net/tls/keyspace_tls.h"
#include "server/net/transport/connection_limit.h"
#include "server/net/transport/grpc_headers.h"
#include "server/net/transport/remote.h"
#include "server/net/transport/socket.h"
#include "server/os/clock/clock.h"
#include "server/telemetry/troubles/trouble_tally.h"

namespace rasputin::server {
namespace {

constexpr size_t kShownPathBytesMax = 64;
constexpr size_t kLaneUnauthenticatedBytesMin = 1 << 20;
constexpr int64_t kSimilarBytes = 160 << 10;
// No client needs so much before its first call.
constexpr int64_t kGreedyUnauthenticatedBytes = 192 << 10;
// This is less than Session::kDistrustGrace, after which the socket fails.
constexpr consensus::Duration kDistrustedDrainTime = std::chrono::seconds(12);
// The calls at an etcd port that closes have this long to end. A keyspace that has only moved
// answers them.
constexpr consensus::Duration kEtcdPortDrainTime = std::chrono::seconds(8);

void DrainIfEtcdPortIsClosed(ServerConnection* connection) {
  const EtcdPort* etcd_port = connection->remote().etcd_port.get();
  if (etcd_port != nullptr && etcd_port->closed) connection->Drain(Now() + kEtcdPortDrainTime);
}

Handshaker::Port KindOf(bool between_nodes) {
  return between_nodes ? Handshaker::Port::kPeers : Handshaker::Port::kClients;
}

std::vector<Handshaker*> HandshakersOf(const PortOptions& options) {
  std::vector<Handshaker*> all;
  if (options.handshaker != nullptr) all.push_back(options.handshaker);
  if (options.keyspace_tls != nullptr) all.push_back(options.keyspace_tls->handshaker());
  return all;
}

// Clients that connected together, as after a restart, must not all come back together. With an
// hour, the notice comes after 50 to 59 minutes, and the last call a minute later.
void LimitAge(consensus::Duration age_max, ServerConnection* connection) {
  thread_local std::minstd_rand random(std::random_device{}());
  const consensus::Duration grace = age_max / 60;
  std::uniform_int_distribution<int64_t> age(50 * grace.count(), 59 * grace.count());
  connection->RetireAt(Now() + consensus::Duration(age(random)), grace);
}

}  // namespace

// One of the port's queues, and the owner of the connections that began there.
class ServerPort::Lane final : public ServerConnection::Owner {
 public:
  Lane(ServerPort* port, size_t index) : port_(port), index_(index) {}

  EventQueue* queue() { return &queue_; }

  // It runs on the socket side. Other nodes never wait, because their leases could lapse.
  void Take(Socket socket) {
    if (port_->between_nodes_) return Enter(std::move(socket));
    if (new_connections_ == nullptr) {
      auto waiting = std::make_unique<NewConnectionQueue>(
          port_->options_.newcomer_wait_max, UnauthenticatedBytesMax(),
          NewConnectionQueue::Hooks{[this] { return HasRoom(); }, [this] { MakeRoom(); },
                                    [this](Socket next) { Enter(std::move(next)); }});
      new_connections_ = waiting.get();
      queue_.Add(std::move(waiting));
    }
    new_connections_->Add(std::move(socket));
  }

  // A connection may have been between two queues when the shutdown began.
  void OnAdded(ServerConnection* connection) override {
    const consensus::Instant closes_at = port_->closes_at_;
    if (closes_at != consensus::Instant::max()) connection->Drain(closes_at);
    DrainIfEtcdPortIsClosed(connection);
  }
  EventQueue* HomeOf(const std::string& path) override { return port_->service_->HomeOf(path); }
  std::unique_ptr<StreamHandler> Open(ServerStream* stream) override {
    // Nodes do not compress, and unpacking would take time from the leases.
    if (port_->between_nodes_ && stream->headers().encoding != Encoding::kIdentity) {
      stream->Finish(absl::UnimplementedError("this port is for nodes, and takes no compression"));
      return nullptr;
    }
    return port_->service_->Open(index_, stream);
  }
  void OnAdmitted(int fd) override {
    sockaddr_storage address{};
    socklen_t size = sizeof(address);
    auto* plain = reinterpret_cast<sockaddr*>(&address);
    if (getpeername(fd, plain, &size) != 0) return;
    AcceptLoop* const loop = port_->options_.accept_loop;
    Origin from = OriginOf(plain);
    const int local_port = PortOf(fd);
    if (local_port != loop->PortNumber(port_->number_))
      from.side_port = static_cast<uint16_t>(local_port);
    loop->OnCall(port_->number_, from);
  }
  void OnLimit(ConnectionLimit limit, const Remote& remote) override {
    port_->tally_->Count(static_cast<size_t>(limit), remote.address);
  }
  void OnTrouble(const Remote& remote, absl::string_view path, absl::string_view text,
                 uint64_t count) override {
    if (port_->options_.troubles == nullptr) return;
    path = path.substr(0, path.find('?'));
    Trouble trouble{"limit", std::string(text),
                    std::string(path.substr(path.rfind('.') + 1, kShownPathBytesMax))};
    if (remote.etcd_port != nullptr) trouble.collection = remote.etcd_port->name;
    port_->options_.troubles->Note(Now(), std::move(trouble), count);
  }
  void OnUnauthenticatedBytes(size_t before, size_t now) override {
    port_->tally_->OnUnauthenticatedBytes(before, now);
    unauthenticated_bytes_ += now - before;
    if (unauthenticated_bytes_ <= UnauthenticatedBytesMax() ||
        std::exchange(expulsion_posted_, true))
      return;
    queue_.Post([this] {
      ExpelUnauthenticated(UnauthenticatedBytesMax(), consensus::Instant::max());
      expulsion_posted_ = false;
    });
    queue_.Interrupt();
  }
  void OnBufferedBytes(size_t before, size_t now) override { port_->OnBufferedBytes(before, now); }
  void OnEnd() override {
    const std::lock_guard<std::mutex> lock(port_->mutex_);
    if (--port_->connections_[index_] == 0) port_->ended_.notify_all();
  }

 private:
  size_t UnauthenticatedBytesMax() const {
    return std::max<size_t>(port_->options_.memory_bytes / 2 / port_->lanes_.size(),
                            kLaneUnauthenticatedBytesMin);
  }

  // The rest is left for those who have entered, which grow when their first call arrives.
  size_t EntryBytesMax() const { return UnauthenticatedBytesMax() - UnauthenticatedBytesMax() / 8; }
  bool HasRoom() const {
    return unauthenticated_bytes_ < EntryBytesMax() ||
           port_->closes_at_.load() != consensus::Instant::max();
  }
  void MakeRoom() {
    ExpelUnauthenticated(EntryBytesMax(), Now() - port_->options_.newcomer_wait_max);
  }
  void Enter(Socket socket) {
    const PortOptions& limits = port_->options_;
    const ServerConnection::Options options{/*is_server=*/true, port_->between_nodes_,
                                            static_cast<uint32_t>(limits.streams_max)};
    auto connection = std::make_unique<ServerConnection>(
        std::move(socket), options, limits.message_bytes_max, this, &port_->etcd_port_budget_);
    if (!port_->between_nodes_ && connection->remote().encrypted) {
      LimitAge(limits.tls_age_max, connection.get());
    }
    queue_.Add(std::move(connection));
  }

  // Ends the largest unauthenticated connections, and among similar ones the oldest. It frees a
  // little more than it must, so that one pass over the connections serves many new ones. Those of
  // a usual size stay if they came after `spared_since`.
  void ExpelUnauthenticated(size_t bytes_max, consensus::Instant spared_since) {
    std::vector<std::tuple<int64_t, uint64_t, ServerConnection*>> unauthenticated;
    for (ServerConnection* connection : port_->ConnectionsOf(&queue_)) {
      const auto bytes = static_cast<int64_t>(connection->unauthenticated_bytes());
      if (bytes < kGreedyUnauthenticatedBytes && connection->visitor().since > spared_since)
        continue;
      if (bytes > 0)
        unauthenticated.emplace_back(-bytes / kSimilarBytes, connection->id(), connection);
    }
    std::sort(unauthenticated.begin(), unauthenticated.end());
    for (const auto& [size, id, connection] : unauthenticated) {
      if (unauthenticated_bytes_ <= bytes_max - bytes_max / 32) break;
      connection->Expel(ConnectionLimit::kUnauthenticatedMemory);
    }
  }

  ServerPort* const port_;
  const size_t index_;
  // These three belong to the socket side of `queue_`, which an unauthenticated connection never
  // leaves.
  NewConnectionQueue* new_connections_ = nullptr;  // The queue owns it.
  size_t unauthenticated_bytes_ = 0;
  bool expulsion_posted_ = false;
  EventQueue queue_;
};

ServerPort::ServerPort(PortOptions options, bool between_nodes, size_t lanes,
                       std::vector<EventQueue*> homes, Service* service)
    : options_(std::move(options)),
      etcd_port_budget_(options_.memory_bytes),
      between_nodes_(between_nodes),
      service_(service),
      queues_(std::move(homes)),
      reclaim_posted_(queues_.size() + lanes),
      connections_(lanes) {
  // The largest message must always be able to arrive.
  options_.memory_bytes = std::max(options_.memory_bytes, 2 * options_.message_bytes_max);
  for (size_t index = 0; index < lanes; ++index) {
    lanes_.push_back(std::make_unique<Lane>(this, index));
    queues_.push_back(queue(index));
  }
  if (options_.accept_loop != nullptr) return;
  own_registry_ = std::make_unique<MetricsRegistry>();
  own_loop_ = std::make_unique<AcceptLoop>(own_registry_.get());
  options_.accept_loop = own_loop_.get();
}

ServerPort::~ServerPort() {
  if (number_ >= 0) StopAccepting();
}

EventQueue* ServerPort::queue(size_t lane) const { return lanes_[lane]->queue(); }

absl::Status ServerPort::Listen() {
  const absl::StatusOr<int> number =
      options_.accept_loop->Open({options_.host, options_.port, options_.port_flag, options_.name,
                                  options_.connections_max, options_.connections_advice});
  if (!number.ok()) return number.status();
  number_ = *number;
  tally_ = options_.accept_loop->TallyOf(number_);
  for (const auto& [name, text] : kConnectionLimitTexts) tally_->AddLimit(name, text);
  return absl::OkStatus();
}

void ServerPort::Serve() {
  for (Handshaker* handshaker : HandshakersOf(options_)) {
    handshaker->SetReceiver(
        KindOf(between_nodes_),
        {[this](Socket socket) { Accept(std::move(socket)); }, [this] { DrainDistrusted(); }});
  }
  options_.accept_loop->Serve(number_, [this](int fd) { Greet(Socket(fd)); });
}

void ServerPort::Greet(Socket socket) {
  const EtcdPort* etcd_port = socket.remote().etcd_port.get();
  Handshaker* const handshaker = etcd_port != nullptr && etcd_port->trust != nullptr
                                     ? options_.keyspace_tls->handshaker()
                                     : options_.handshaker;
  if (handshaker == nullptr) return Accept(std::move(socket));
  handshaker->Accept(KindOf(between_nodes_), std::move(socket));
}

absl::Status ServerPort::OpenEtcdPort(uint64_t keyspace, const std::string& name, int port,
                                      size_t message_bytes_max) {
  std::shared_ptr<EtcdPort>& etcd_port = etcd_ports_[keyspace];
  if (etcd_port == nullptr) {
    etcd_port = std::make_shared<EtcdPort>();
    etcd_port->keyspace = keyspace;
    etcd_port->name = name;
    etcd_port->port = port;
    if (options_.keyspace_tls != nullptr) etcd_port->trust = options_.keyspace_tls->Find(name);
    if (options_.meter_of) etcd_port->meter = options_.meter_of(keyspace);
  }
  CHECK_EQ(etcd_port->port, port);
  etcd_port->message_bytes_max = message_bytes_max;
  return options_.accept_loop->OpenSide(number_, port, "--etcd-ports", [this, etcd_port](int fd) {
    Socket socket(fd);
    socket.SetEtcdPort(etcd_port);
    Greet(std::move(socket));
  });
}

void ServerPort::CloseEtcdPort(uint64_t keyspace) {
  const auto entry = etcd_ports_.extract(keyspace);
  if (entry.empty()) return;
  options_.accept_loop->CloseSide(number_, entry.mapped()->port);
  entry.mapped()->closed = true;
  for (EventQueue* queue : queues_) {
    queue->Post([this, queue] {
      for (ServerConnection* connection : ConnectionsOf(queue)) DrainIfEtcdPortIsClosed(connection);
    });
    queue->Interrupt();
  }
}

void ServerPort::StopAccepting() {
  options_.accept_loop->Close(number_);
  for (Handshaker* handshaker : HandshakersOf(options_)) {
    handshaker->SetReceiver(KindOf(between_nodes_), {});
  }
}

void ServerPort::DrainDistrusted() {
  for (EventQueue* queue : queues_) {
    queue->Post([this, queue] {
      for (ServerConnection* connection : ConnectionsOf(queue)) {
        if (connection->IsDistrusted()) connection->Drain(Now() + kDistrustedDrainTime);
      }
    });
    queue->Interrupt();
  }
}

void ServerPort::Accept(Socket socket) {
  if (!between_nodes_) socket = AcceptEitherVersion(std::move(socket));
  Lane* lane = nullptr;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    const auto fewest = std::min_element(connections_.begin(), connections_.end());
    ++*fewest;
    lane = lanes_[fewest - connections_.begin()].get();
  }
  EventQueue* queue = lane->queue();
  queue->Post([lane, taken = std::move(socket)]() mutable { lane->Take(std::move(taken)); });
  queue->Interrupt();
}

std::vector<ServerConnection*> ServerPort::ConnectionsOf(EventQueue* queue) const {
  std::vector<ServerConnection*> connections;
  for (Watcher* watcher : queue->ListWatchers()) {
    auto* connection = dynamic_cast<ServerConnection*>(watcher);
    if (connection == nullptr) continue;
    const auto owns = [connection](const auto& lane) { return lane.get() == connection->owner(); };
    if (std::any_of(lanes_.begin(), lanes_.end(), owns)) connections.push_back(connection);
  }
  return connections;
}

std::vector<ClientTally::Group> ServerPort::ListClients(consensus::Duration wait) {
  const auto tally = std::make_shared<ClientTally>(queues_.size());
  for (EventQueue* queue : queues_) {
    queue->Post([this, queue, tally] {
      const consensus::Instant now = Now();
      std::vector<ClientTally::Group> groups;
      for (size_t lane = 0; lane < lanes_.size(); ++lane) {
        if (lanes_[lane]->queue() == queue) groups = service_->ListRates(lane);
      }
      for (const ServerConnection* connection : ConnectionsOf(queue)) {
        const ClientFacts& client = connection->visitor();
        groups.push_back({connection->remote().address, client.user, client.user_agent, client.tag,
                          1, connection->open_calls(), client.calls, now - client.since});
      }
      tally->Add(groups);
    });
    queue->Interrupt();
  }
  return tally->Await(wait);
}

void ServerPort::OnBufferedBytes(size_t before, size_t now) {
  if (before == 0) ++buffering_connections_;
  if (now == 0) --buffering_connections_;
  if ((buffered_bytes_ += now - before) <= options_.memory_bytes) return;
  for (size_t i = 0; i < queues_.size(); ++i) {
    if (reclaim_posted_[i].exchange(true)) continue;
    queues_[i]->Post([this, i] {
      reclaim_posted_[i] = false;
      Reclaim(queues_[i]);
    });
    queues_[i]->Interrupt();
  }
}

// A queue sees only its own connections. It spares those below the average of the port, because
// another queue then has larger ones.
void ServerPort::Reclaim(EventQueue* queue) {
  const size_t average = buffered_bytes_ / std::max<size_t>(buffering_connections_, 1);
  std::vector<std::pair<size_t, ServerConnection*>> large;
  for (ServerConnection* connection : ConnectionsOf(queue)) {
    const size_t bytes = connection->buffered_bytes();
    if (bytes > 0 && bytes >= average) large.emplace_back(bytes, connection);
  }
  std::sort(large.rbegin(), large.rend());
  for (const auto& [bytes, connection] : large) {
    const size_t total = buffered_bytes_;
    if (total <= options_.memory_bytes) return;
    connection->Shed(total - options_.memory_bytes);
  }
}

void ServerPort::BeginShutdown(consensus::Duration grace) {
  StopAccepting();
  closes_at_ = Now() + grace;
  for (EventQueue* queue : queues_) {
    queue->Post([this, queue] {
      for (ServerConnection* connection : ConnectionsOf(queue)) connection->Drain(closes_at_);
    });
    queue->Interrupt();
  }
}

bool ServerPort::AwaitShutdown(consensus::Duration wait) {
  std::unique_lock<std::mutex> lock(mutex_);
  return ended_.wait_for(lock, wait, [this] {
    return *std::max_element(connections_.begin(), connections_.end()) == 0;
  });
}

}  // namespace rasputin::server
