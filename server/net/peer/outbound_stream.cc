// Implements outbound_stream.h. A Stream decides on the user side of its queue when to connect and
// what to send. An Attempt carries that out on the socket side.

#include "server/net/peer/outbound_stream.h"

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "consensus/wire/checksum.h"
#include "server/net/peer/connect.h"
#include "server/net/peer/send_allowance.h"
#include "server/net/tls/handshaker.h"
#include "server/net/transport/client_connection.h"
#include "server/net/transport/event_queue.h"
#include "server/net/transport/host_resolver.h"
#include "server/net/transport/name_lookup.h"
#include "server/net/transport/socket.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

constexpr consensus::Duration kRetryMin = std::chrono::milliseconds(50);
constexpr consensus::Duration kRetryMax = std::chrono::seconds(1);
// After a break, attempts do not back off for so long, because the peer soon gives this store up.
constexpr consensus::Duration kEagerTime = std::chrono::milliseconds(200);
// A slower lookup goes on while the known addresses have their turn.
constexpr consensus::Duration kLookupWait = std::chrono::seconds(5);
constexpr consensus::Instant kLongAgo = consensus::Instant::min();
// A connection that was replaced has so long to deliver its last frames.
constexpr consensus::Duration kRetiredTime = std::chrono::seconds(10);
constexpr consensus::Duration kRenewalInterval = std::chrono::seconds(2);

class Attempt;

class Stream final : public OutboundStream {
 public:
  Stream(const std::string& address, const std::string& path, EventQueue* queue,
         FrameSource* source, Handshaker* handshaker, HostResolver* resolver)
      : address_(address),
        path_(path),
        queue_(queue),
        source_(source),
        handshaker_(handshaker),
        resolver_(resolver) {}
  ~Stream() override;

  void Tick(consensus::Instant now) override {
    if (now >= NextDeadline()) Open();
    if (handshaker_ != nullptr) RenewIfDue(now);
  }
  consensus::Instant NextDeadline() const override {
    return attempt_ != nullptr || stopping_ ? consensus::Instant::max() : retry_at_;
  }
  void Wake() override;
  size_t FrameRoom() const override { return allowance_.bytes(); }
  bool Up() const override { return up_; }
  void RetrySoon() override { retry_at_ = kLongAgo; }
  void Stop() override;
  bool Ended() const override { return stopping_ && attempt_ == nullptr; }

  void OnStarted(const Attempt* attempt);
  void OnWritten(consensus::Duration blocked);
  void OnUp(const std::vector<SocketAddress>& addresses);
  void OnDown(const Attempt* attempt, const std::string& reason);

 private:
  void Open();
  void RenewIfDue(consensus::Instant now);
  void DropSuccessor();

  const std::string address_;
  const std::string path_;
  EventQueue* const queue_;
  FrameSource* const source_;
  Handshaker* const handshaker_;
  HostResolver* const resolver_;
  std::shared_ptr<Attempt> attempt_;    // It is null between attempts.
  std::shared_ptr<Attempt> successor_;  // It replaces `attempt_` once it has connected.
  std::vector<SocketAddress> known_;    // The addresses of the last stream that was up.
  bool tried_known_ = false;
  bool first_frame_ = true;
  bool writable_ = false;
  bool up_ = false;
  bool stopping_ = false;
  SendAllowance allowance_;
  consensus::Instant opened_at_{};
  consensus::Instant retry_at_{};
  consensus::Instant eager_until_{};
  consensus::Instant renews_at_{};
  consensus::Duration retry_after_ = kRetryMin;
  consensus::Duration opening_took_{};  // The last stream that was up needed so long for that.
};

// Looks the name up, connects, and carries one stream. It reports its end exactly once, and last.
class Attempt : public std::enable_shared_from_this<Attempt> {
 public:
  Attempt(Stream* stream, EventQueue* queue, NodeTarget target, const std::string& path)
      : stream_(stream),
        queue_(queue),
        target_(std::move(target)),
        path_(path),
        generation_(target_.handshaker != nullptr ? target_.handshaker->trust().generation() : 0) {}

  // Only these two are for the user side. After Detach, the stream gets no more reports.
  void Detach() { stream_ = nullptr; }
  uint64_t generation() const { return generation_; }

  void LookUp(HostResolver* resolver) {
    const auto done = [self = shared_from_this()](const NameLookup::Result& found) {
      if (!found.ok()) return self->End(std::string(found.status().message()));
      self->Dial(*found);
    };
    queue_->Add(std::make_unique<NameLookup>(resolver, target_.address, kLookupWait, done));
  }
  void Dial(const std::vector<SocketAddress>& addresses) {
    if (ended_) return;
    target_.found = addresses;
    const auto done = [self = shared_from_this()](absl::StatusOr<Socket> socket) {
      if (socket.ok()) return self->Speak(*std::move(socket));
      self->End(absl::StrCat("cannot connect to ", self->target_.address, ": ",
                             socket.status().message()));
    };
    ConnectToNode(queue_, target_, done);
  }
  void Send(absl::Cord frame, size_t allowance, bool report) {
    if (ended_) return;
    if (std::exchange(allowance_, allowance) != allowance) connection_->LimitUnsent(allowance);
    connection_->Send(std::move(frame), report);
  }
  void Retire() {
    if (!ended_) connection_->CloseAt(Now() + kRetiredTime);
  }
  void Stop() {
    const std::string reason = "this node has closed the stream";
    if (connection_ != nullptr) connection_->Close(reason);
    End(reason);
  }

 private:
  void Speak(Socket socket) {
    if (ended_) return;
    const std::shared_ptr<Attempt> self = shared_from_this();
    ClientConnection::Hooks hooks;
    hooks.started = [self] {
      self->Report([self](Stream* stream) { stream->OnStarted(self.get()); });
    };
    hooks.written = [self](consensus::Duration blocked) {
      self->Report([blocked](Stream* stream) { stream->OnWritten(blocked); });
    };
    hooks.answered = [self] {
      self->Report([addresses = self->target_.found](Stream* stream) { stream->OnUp(addresses); });
    };
    hooks.ended = [self](const std::string& reason) { self->End(reason); };
    auto connection = std::make_unique<ClientConnection>(std::move(socket), target_.address, path_,
                                                         std::move(hooks));
    connection_ = connection.get();
    queue_->Add(std::move(connection));
  }
  void End(const std::string& reason) {
    connection_ = nullptr;
    if (std::exchange(ended_, true)) return;
    Report([this, reason](Stream* stream) { stream->OnDown(this, reason); });
  }
  template <typename Work>
  void Report(Work work) {
    queue_->Deliver([self = shared_from_this(), work = std::move(work)] {
      if (self->stream_ != nullptr) work(self->stream_);
    });
  }

  Stream* stream_;  // It belongs to the user side.
  EventQueue* const queue_;
  NodeTarget target_;
  const std::string path_;
  const uint64_t generation_;  // The node's certificates were at least this new at the handshake.
  ClientConnection* connection_ = nullptr;
  size_t allowance_ = 0;  // The socket was last told this one.
  bool ended_ = false;
};

Stream::~Stream() {
  if (attempt_ != nullptr) attempt_->Detach();
  if (successor_ != nullptr) successor_->Detach();
}

// The addresses that worked last may be out of date, but they still connect while names cannot be
// looked up. So they take turns with new lookups. Connecting may take as long as the wait before it
// did: short attempts come through first when a cut ends, and long ones reach a distant node.
// It always gets the time that the last stream needed, or a reset would cost a leader [S-16].
void Stream::Open() {
  opened_at_ = Now();
  first_frame_ = true;
  const consensus::Duration connect_max = std::clamp(opening_took_, retry_after_, kRetryMax);
  attempt_ = std::make_shared<Attempt>(this, queue_,
                                       NodeTarget{address_, {}, connect_max, handshaker_}, path_);
  tried_known_ = !tried_known_ && !known_.empty();
  if (tried_known_) {
    queue_->Post([attempt = attempt_, known = known_] { attempt->Dial(known); });
  } else {
    queue_->Post([attempt = attempt_, resolver = resolver_] { attempt->LookUp(resolver); });
  }
}

void Stream::RenewIfDue(consensus::Instant now) {
  if (!up_ || stopping_ || successor_ != nullptr || now < renews_at_) return;
  if (attempt_->generation() == handshaker_->trust().generation()) return;
  successor_ = std::make_shared<Attempt>(
      this, queue_, NodeTarget{address_, {}, kRetryMax, handshaker_, /*needs_tls=*/true}, path_);
  queue_->Post([attempt = successor_, known = known_] { attempt->Dial(known); });
}

void Stream::DropSuccessor() {
  if (successor_ == nullptr) return;
  successor_->Detach();
  queue_->Post([attempt = std::exchange(successor_, nullptr)] { attempt->Stop(); });
}

void Stream::Wake() {
  while (writable_ && !stopping_) {
    absl::Cord frame = source_->NextFrame(std::exchange(first_frame_, false));
    if (frame.empty()) return;
    frame = consensus::wire::AddChecksum(std::move(frame));
    writable_ = !allowance_.Spend(frame.size());
    queue_->Post(
        [attempt = attempt_, frame = std::move(frame), allowance = allowance_.bytes(),
         report = !writable_]() mutable { attempt->Send(std::move(frame), allowance, report); });
  }
}

void Stream::Stop() {
  if (std::exchange(stopping_, true) || attempt_ == nullptr) return;
  DropSuccessor();
  queue_->Post([attempt = attempt_] { attempt->Stop(); });
}

void Stream::OnStarted(const Attempt* attempt) {
  if (attempt == successor_.get()) {
    attempt_->Detach();
    queue_->Post([old = attempt_] { old->Retire(); });
    attempt_ = std::exchange(successor_, nullptr);
    first_frame_ = true;
  }
  allowance_ = SendAllowance();
  writable_ = true;
  Wake();
}

void Stream::OnWritten(consensus::Duration blocked) {
  allowance_.Renew(Now(), blocked);
  writable_ = true;
  Wake();
}

void Stream::OnUp(const std::vector<SocketAddress>& addresses) {
  if (std::exchange(up_, true)) return;
  opening_took_ = Now() - opened_at_;
  known_ = addresses;
  tried_known_ = false;
  retry_after_ = kRetryMin;
  source_->OnUp();
}

void Stream::OnDown(const Attempt* attempt, const std::string& reason) {
  DropSuccessor();
  if (attempt != attempt_.get()) {
    renews_at_ = Now() + kRenewalInterval;
    return;
  }
  const bool was_up = std::exchange(up_, false);
  writable_ = false;
  attempt_.reset();
  // A proxy would take the next connection to a vanished machine too, so the lookup comes first.
  if (was_up && reason == ClientConnection::kSilent) tried_known_ = true;
  // What the attempt itself has taken was wait enough.
  retry_at_ = std::max(was_up ? kLongAgo : Now() + kRetryMin, opened_at_ + retry_after_);
  if (was_up) eager_until_ = Now() + kEagerTime;
  if (Now() >= eager_until_) retry_after_ = std::min(kRetryMax, retry_after_ * 2);
  source_->OnDown(reason);
}

}  // namespace

bool SaysNobodyListens(const std::string& reason) {
  return absl::StrContains(reason, strerror(ECONNREFUSED));
}

std::unique_ptr<OutboundStream> OutboundStream::Make(const std::string& address,
                                                     const std::string& path, EventQueue* queue,
                                                     FrameSource* source, Handshaker* handshaker,
                                                     HostResolver* resolver) {
  return std::make_unique<Stream>(address, path, queue, source, handshaker,
                                  resolver != nullptr ? resolver : HostResolver::OfSystem());
}

}  // namespace rasputin::server
