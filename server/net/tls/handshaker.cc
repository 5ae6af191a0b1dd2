// Implements handshaker.h. A Listener holds what belongs to one port.

#include "server/net/tls/handshaker.h"

#include <glog/logging.h>
#include <sched.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "api/route/host_port.h"
#include "consensus/core/types.h"
#include "server/net/tls/farewell.h"
#include "server/net/tls/handshake.h"
#include "server/net/tls/handshake_queue.h"
#include "server/net/tls/session.h"
#include "server/net/transport/event_queue.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

constexpr int kHandshakesPerSecond = 500;
// All clients return at once after a restart, and at that rate the last would miss their deadlines.
constexpr consensus::Duration kBurstOfClients = std::chrono::seconds(20);
// With this many under way, further ones wait. If none of the older half succeeds within
// kStuckTimeMax, this is a flood and no burst. Each new one then ends the oldest, which has had at
// least a second.
constexpr size_t kRunningMax = 576;
constexpr consensus::Duration kStuckTimeMax = std::chrono::seconds(3);
constexpr consensus::Duration kRefusalMemory = std::chrono::seconds(3);

// With this policy the thread keeps its share of the processor, but interrupts nobody when it
// wakes. Where it is not allowed, the default serves too.
void InterruptNobody() {
  const sched_param none{};
  sched_setscheduler(0, SCHED_BATCH, &none);
}

}  // namespace

struct Handshaker::Rules {
  Session::Proof proof = Session::Proof::kNode;
  bool takes_plaintext = false;
  Farewell::Notice plaintext_notice = Farewell::Notice::kAnswer;
  absl::Status plaintext_status;
};

class Handshaker::Listener final : public Watcher {
 public:
  Listener(const std::string& name, Rules rules, const Trust* trust, MetricsRegistry* registry,
           std::function<void(Socket)> hand_over,
           std::function<void(const std::string&)> on_refusal)
      : Watcher(/*urgent=*/rules.proof == Session::Proof::kNode),
        rules_(std::move(rules)),
        trust_(trust),
        hand_over_(std::move(hand_over)),
        on_refusal_(std::move(on_refusal)),
        log_(registry, name, absl::StrCat("The port for ", name, " refused a connection from")),
        handshake_queue_(kHandshakesPerSecond,
                         urgent() ? HandshakeQueue::kShortBurst : kBurstOfClients) {}

  void Accept(Socket socket) {
    Session::Options options;
    options.proof = rules_.proof;
    options.takes_http1 = rules_.proof != Session::Proof::kNode;
    Handshake::Hooks hooks;
    hooks.waits = [this](uint64_t id, const std::string& address) {
      handshake_queue_.Add(id, address);
      Schedule();
    };
    hooks.done = [this](uint64_t id, Socket done, const absl::Status& status) {
      handshake_queue_.Remove(id);
      const size_t place = std::find(running_.begin(), running_.end(), id) - running_.begin();
      if ((status.ok() ? place : running_.size()) < kRunningMax / 2) {
        stuck_since_ = consensus::Instant::max();
      }
      Schedule();
      running_.erase(std::remove(running_.begin(), running_.end(), id), running_.end());
      OnDone(std::move(done), status);
    };
    const Trust* trust = trust_ != nullptr ? trust_ : socket.remote().etcd_port->trust;
    queue()->Add(std::make_unique<Handshake>(std::move(socket), trust, std::move(options),
                                             std::move(hooks)));
  }

 private:
  void OnAdded() override {}
  void OnTimer(consensus::Instant) override { Schedule(); }

  // It begins one handshake in a turn, so a busy thread finishes the others first.
  void OnReady(uint32_t) override {
    // Other nodes never wait here, because their leases could lapse.
    if (running_.size() == kRunningMax && !urgent()) {
      stuck_since_ = std::min(stuck_since_, Now());
      if (Now() < stuck_since_ + kStuckTimeMax) return WakeAt(stuck_since_ + kStuckTimeMax);
      handshake_queue_.EndBurst(Now());
    }
    const std::optional<uint64_t> id = handshake_queue_.Take(Now());
    if (!id.has_value()) return WakeAt(handshake_queue_.due());
    if (running_.size() == kRunningMax) {
      Find(running_.front())
          ->End(absl::ResourceExhaustedError(
              "its handshake was the slowest of too many; see who floods this port"));
    }
    running_.push_back(*id);
    Find(*id)->Begin();
    Schedule();
  }

  Handshake* Find(uint64_t id) const { return static_cast<Handshake*>(queue()->Find(id)); }

  void OnDone(Socket socket, const absl::Status& status) {
    const bool plaintext = absl::IsUnimplemented(status);
    if (status.ok()) log_.NoteSuccess();
    if (status.ok() || (plaintext && rules_.takes_plaintext)) return hand_over_(std::move(socket));
    if (absl::IsCancelled(status)) return;  // Load balancers check a port in this way.
    on_refusal_(socket.remote().address);
    // A client tries several addresses of a name at once, and drops those that answer later.
    // gRPC's clients also hang up without a word if they distrust the node, but tell their user.
    if (absl::IsUnavailable(status) && !urgent() && !VLOG_IS_ON(1)) return log_.NoteHangUp();
    log_.NoteFailure(socket.remote().address, status);
    if (plaintext || absl::IsUnauthenticated(status) || absl::IsInvalidArgument(status)) {
      queue()->Add(std::make_unique<Farewell>(
          std::move(socket), plaintext ? rules_.plaintext_notice : Farewell::Notice::kNone,
          rules_.plaintext_status));
    }
  }

  const Rules rules_;
  const Trust* const trust_;
  const std::function<void(Socket)> hand_over_;
  const std::function<void(const std::string&)> on_refusal_;
  HandshakeLog log_;
  HandshakeQueue handshake_queue_;
  std::vector<uint64_t> running_;  // The handshakes that have begun, in that order.
  consensus::Instant stuck_since_ = consensus::Instant::max();
};

Handshaker::Handshaker(const Trust* trust, const Options& options, MetricsRegistry* registry)
    : trust_(trust),
      options_(options),
      outgoing_log_(std::in_place, registry, "outgoing", "no TLS with") {
  thread_.Run(InterruptNobody);
  const bool strict = options.client_certificate_required;
  AddListener(
      Port::kClients, "clients",
      {strict ? Session::Proof::kAnyCertificate : Session::Proof::kNothing, options.takes_plaintext,
       strict ? Farewell::Notice::kGoaway : Farewell::Notice::kAnswer,
       absl::UnauthenticatedError(
           "this port takes only TLS; give the client a credential from `rasputin credential "
           "create` (--certs-dir and --token-file) or the cluster's --secret-file; on a node "
           "of the Debian package, use sudo")},
      registry);
  AddListener(Port::kPeers, "peers",
              {Session::Proof::kNode, options.takes_plaintext, Farewell::Notice::kAnswer,
               absl::UnavailableError("this port takes only TLS; start the calling node with the "
                                      "cluster's --secret-file or --certs-dir, "
                                      "or the called one with --tls=optional")},
              registry);
}

Handshaker::Handshaker(MetricsRegistry* registry) : trust_(nullptr), options_() {
  thread_.Run(InterruptNobody);
  AddListener(
      Port::kClients, "keyspaces",
      {Session::Proof::kOfKeyspace, /*takes_plaintext=*/false, Farewell::Notice::kAnswer,
       absl::UnauthenticatedError("this port takes only TLS; connect with https://, and give "
                                  "the client the keyspace's certificates")},
      registry);
}

void Handshaker::AddListener(Port port, const std::string& name, const Rules& rules,
                             MetricsRegistry* registry) {
  auto listener = std::make_unique<Listener>(
      name, rules, trust_, registry,
      [this, port](Socket socket) { HandOver(port, std::move(socket)); },
      [this, port](const std::string& address) {
        if (port != Port::kPeers) return;
        const std::lock_guard<std::mutex> lock(mutex_);
        refused_peer_ = address;
        refused_peer_until_ = Now() + kRefusalMemory;
      });
  listeners_[port] = listener.get();
  thread_.Run(
      [this, added = std::move(listener)]() mutable { thread_.queue()->Add(std::move(added)); });
}

void Handshaker::SetReceiver(Port port, Receiver receiver) {
  const std::lock_guard<std::mutex> lock(mutex_);
  receivers_[port] = std::move(receiver);
}

std::optional<std::string> Handshaker::LastRefusedPeer() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (Now() >= refused_peer_until_) return std::nullopt;
  return refused_peer_;
}

void Handshaker::HandOver(Port port, Socket socket) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (receivers_[port].take) receivers_[port].take(std::move(socket));
}

void Handshaker::Accept(Port port, Socket socket) {
  thread_.Run([listener = listeners_.at(port), accepted = std::move(socket)]() mutable {
    listener->Accept(std::move(accepted));
  });
}

void Handshaker::Connect(Socket socket, const std::string& address, Done done) {
  Session::Options options;
  options.called_host = HostOfAddress(address);
  Handshake::Hooks hooks;
  hooks.done = [this, address, done = std::move(done)](uint64_t, Socket result,
                                                       const absl::Status& status) {
    if (!status.ok()) {
      outgoing_log_->NoteFailure(address, status);
      return done(status);
    }
    outgoing_log_->NoteSuccess();
    done(std::move(result));
  };
  auto handshake =
      std::make_unique<Handshake>(std::move(socket), trust_, std::move(options), std::move(hooks));
  thread_.Run(
      [this, added = std::move(handshake)]() mutable { thread_.queue()->Add(std::move(added)); });
}

void Handshaker::ReviewConnections() {
  thread_.Run([this] {
    const std::lock_guard<std::mutex> lock(mutex_);
    for (const auto& [port, receiver] : receivers_) {
      if (receiver.review) receiver.review();
    }
  });
}

std::string HostOfAddress(const std::string& address) {
  return api::SplitHostPort(address).value_or(api::HostPort()).host;
}

}  // namespace rasputin::server
