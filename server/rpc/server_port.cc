// Implements server_port.h.

#include "server/rpc/server_port.h"

#include <sys/socket.h>

#include <algorithm>
#include <cstdint>
#include <utility>

#include "absl/status/statusor.h"
#include "server/accept/places.h"
#include "server/clock/clock.h"
#include "server/transport/socket.h"

namespace rasputin::server {

// One of the port's queues, and the owner of the connections that began there.
class ServerPort::Lane final : public ServerConnection::Owner {
 public:
  Lane(ServerPort* port, size_t index) : port_(port), index_(index) {}

  EventQueue* queue() { return &queue_; }

  // A connection may have been between two queues when the shutdown began.
  void OnAdded(ServerConnection* connection) override {
    const consensus::Instant closes_at = port_->closes_at_;
    if (closes_at != consensus::Instant::max()) connection->Drain(closes_at);
  }
  EventQueue* OnFirstCall(int fd, const std::string& path) override {
    sockaddr_storage address{};
    socklen_t size = sizeof(address);
    auto* plain = reinterpret_cast<sockaddr*>(&address);
    if (getpeername(fd, plain, &size) == 0) {
      port_->options_.accept_loop->OnCall(port_->number_, OriginOf(plain));
    }
    return port_->service_->HomeOf(path);
  }
  std::unique_ptr<StreamHandler> Open(ServerStream* stream) override {
    return port_->service_->Open(index_, stream);
  }
  void OnBufferedBytes(size_t before, size_t now) override { port_->OnBufferedBytes(before, now); }
  void OnEnd() override {
    const std::lock_guard<std::mutex> lock(port_->mutex_);
    if (--port_->connections_[index_] == 0) port_->ended_.notify_all();
  }

 private:
  ServerPort* const port_;
  const size_t index_;
  EventQueue queue_;
};

ServerPort::ServerPort(PortOptions options, bool between_nodes, size_t lanes,
                       std::vector<EventQueue*> homes, Service* service)
    : options_(std::move(options)),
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
  if (number_ >= 0) options_.accept_loop->Close(number_);
}

EventQueue* ServerPort::queue(size_t lane) const { return lanes_[lane]->queue(); }

absl::Status ServerPort::Listen() {
  const absl::StatusOr<int> number =
      options_.accept_loop->Open({options_.host, options_.port, options_.port_flag, options_.name,
                                  options_.connections_max, options_.connections_advice});
  if (number.ok()) number_ = *number;
  return number.status();
}

void ServerPort::Serve() {
  options_.accept_loop->Serve(number_, [this](int fd) { Accept(fd); });
}

void ServerPort::Accept(int fd) {
  Lane* lane = nullptr;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    const auto fewest = std::min_element(connections_.begin(), connections_.end());
    ++*fewest;
    lane = lanes_[fewest - connections_.begin()].get();
  }
  const ServerConnection::Options options{/*is_server=*/true, between_nodes_,
                                          static_cast<uint32_t>(options_.streams_max)};
  auto connection =
      std::make_unique<ServerConnection>(Socket(fd), options, options_.message_bytes_max, lane);
  EventQueue* queue = lane->queue();
  queue->Post([queue, added = std::move(connection)]() mutable { queue->Add(std::move(added)); });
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
  options_.accept_loop->Close(number_);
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
