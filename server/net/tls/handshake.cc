// Implements handshake.h.

#include "server/net/tls/handshake.h"

#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <optional>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "api/identity/identity.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

constexpr std::chrono::seconds kNodeTimeMax(5);
// gRPC's C core looks at a channel without calls only every 5 s, so each step of such a client
// takes that long. By default it gives up after 20 s. The places of the port and the limit of
// running handshakes bound what slow connections hold meanwhile.
constexpr std::chrono::seconds kClientTimeMax(20);
// A client that waits for the port's budget keeps half of its time.
constexpr consensus::Duration kQueuedTimeMax = std::chrono::seconds(10);
// With less time left, a handshake would only waste the port's budget.
constexpr consensus::Duration kTimeNeeded = std::chrono::milliseconds(500);

constexpr uint8_t kHandshakeRecord = 0x16;
constexpr int kRecordHeaderBytes = 5;
constexpr int kRecordBytesMax = 16 << 10;

std::chrono::seconds HandshakeTimeOf(const Session::Options& options) {
  return options.proof == Session::Proof::kNode ? kNodeTimeMax : kClientTimeMax;
}

}  // namespace

Handshake::Handshake(Socket socket, const Trust* trust, Session::Options options, Hooks hooks)
    : Watcher(/*urgent=*/options.proof == Session::Proof::kNode),
      socket_(std::move(socket)),
      trust_(trust),
      options_(std::move(options)),
      hooks_(std::move(hooks)),
      deadline_(Now() + HandshakeTimeOf(options_)) {}

void Handshake::OnAdded() {
  if (!Watch(socket_.fd(), EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET)) {
    return End(absl::ResourceExhaustedError(strerror(errno)));
  }
  WakeAt(deadline_ - kTimeNeeded);
  if (options_.called_host.has_value()) Begin();
}

void Handshake::OnReady(uint32_t events) {
  if (session_ != nullptr) return Continue();
  LookAtFirstRecord((events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0);
}

void Handshake::OnTimer(consensus::Instant now) {
  if (waits_) {
    return End(absl::ResourceExhaustedError(
        "too many handshakes are waiting; let clients keep their connections"));
  }
  if (now < deadline_) return WakeAt(deadline_);
  End(absl::DeadlineExceededError(absl::StrCat("the handshake did not end within ",
                                               HandshakeTimeOf(options_).count(),
                                               " s; check the network and the other side")));
}

void Handshake::LookAtFirstRecord(bool hung_up) {
  uint8_t header[kRecordHeaderBytes] = {};
  const ssize_t count = recv(socket_.fd(), header, sizeof(header), MSG_PEEK);
  if (count > 0 && header[0] != kHandshakeRecord) {
    return End(
        absl::UnimplementedError(options_.proof == Session::Proof::kOfKeyspace
                                     ? "it speaks plaintext; let it connect with https://"
                                     : "it speaks plaintext; give it the cluster's --secret-file "
                                       "or --certs-dir, or start this node with --tls=optional"));
  }
  if (hung_up) {
    return End(count > 0 ? absl::UnavailableError("it was closed before its handshake began")
                         : absl::CancelledError());
  }
  if (waits_ || count < kRecordHeaderBytes) return;
  const int length = header[3] << 8 | header[4];
  if (length > kRecordBytesMax)
    return End(absl::InvalidArgumentError("it speaks neither TLS nor gRPC"));
  int arrived = 0;
  if (ioctl(socket_.fd(), FIONREAD, &arrived) == 0 && arrived < kRecordHeaderBytes + length) return;
  waits_ = true;
  WakeAt(std::min(Now() + kQueuedTimeMax, deadline_ - kTimeNeeded));
  hooks_.waits(id(), socket_.remote().address);
}

void Handshake::Begin() {
  waits_ = false;
  session_ = std::make_unique<Session>(socket_.fd(), trust_, options_);
  Continue();
}

void Handshake::Continue() {
  const absl::StatusOr<bool> complete = session_->Handshake();
  if (absl::IsUnimplemented(complete.status()) && !options_.called_host.has_value()) {
    return End(absl::InvalidArgumentError("it speaks neither TLS nor gRPC"));
  }
  if (!complete.ok()) return End(complete.status());
  if (!*complete) return;
  std::optional<api::Identity> identity = session_->identity();
  if (std::optional<std::string> name = session_->common_name()) {
    socket_.SetCommonName(*std::move(name));
  }
  socket_.Encrypt(std::move(session_), std::move(identity));
  End(absl::OkStatus());
}

void Handshake::End(const absl::Status& status) {
  Unwatch(socket_.fd());
  Remove();
  hooks_.done(id(), std::move(socket_), status);
}

}  // namespace rasputin::server
