// Implements peer_client.h.

#include "server/net/peer/peer_client.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <future>
#include <memory>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "consensus/wire/checksum.h"
#include "server/net/peer/connect.h"
#include "server/net/peer/damaged_messages.h"
#include "server/net/peer/peer_caller.h"
#include "server/net/transport/event_queue.h"
#include "server/net/transport/host_resolver.h"
#include "server/net/transport/name_lookup.h"
#include "server/net/transport/socket.h"
#include "server/net/transport/unary_connection.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

constexpr consensus::Duration kTimeForHandshake = std::chrono::milliseconds(400);

// Looks the name up, connects and calls, on the socket side of its queue.
class Exchange : public std::enable_shared_from_this<Exchange> {
 public:
  Exchange(EventQueue* queue, Handshaker* handshaker, UnaryConnection::Call call)
      : queue_(queue), handshaker_(handshaker), call_(std::move(call)) {}

  std::future<absl::StatusOr<absl::Cord>> result() { return result_.get_future(); }

  // Any thread may call this.
  absl::Status Mark(absl::Status error) const {
    if (was_accepted_) error.SetPayload(kAcceptedPayload, absl::Cord());
    return error;
  }

  void LookUp() {
    const auto done = [self = shared_from_this()](const NameLookup::Result& found) {
      if (!found.ok()) return self->End(absl::UnavailableError(found.status().message()));
      self->Connect(*found);
    };
    queue_->Add(std::make_unique<NameLookup>(HostResolver::OfSystem(), call_.authority,
                                             call_.deadline - Now(), done));
  }
  void Cancel() {
    if (connection_ != nullptr) connection_->Close("the call was given up");
    ended_ = true;
  }

 private:
  void Connect(const std::vector<SocketAddress>& found) {
    if (ended_) return;
    // An address that is silent must leave time for the others.
    const consensus::Duration each =
        (call_.deadline - Now()) / std::min(static_cast<int>(found.size()), 3);
    NodeTarget target{call_.authority, found, each, handshaker_};
    target.on_accepted = [self = shared_from_this()] { self->was_accepted_ = true; };
    ConnectToNode(queue_, target, [self = shared_from_this()](absl::StatusOr<Socket> socket) {
      self->Speak(std::move(socket));
    });
  }
  void Speak(absl::StatusOr<Socket> socket) {
    if (ended_) return;
    if (!socket.ok()) {
      return End(absl::UnavailableError(
          absl::StrCat("cannot connect to ", call_.authority, ": ", socket.status().message())));
    }
    auto connection = std::make_unique<UnaryConnection>(
        *std::move(socket), call_, [self = shared_from_this()](absl::StatusOr<absl::Cord> result) {
          self->End(std::move(result));
        });
    connection_ = connection.get();
    queue_->Add(std::move(connection));
  }
  void End(absl::StatusOr<absl::Cord> result) {
    connection_ = nullptr;
    if (!std::exchange(ended_, true)) result_.set_value(std::move(result));
  }

  EventQueue* const queue_;
  Handshaker* const handshaker_;
  const UnaryConnection::Call call_;
  std::promise<absl::StatusOr<absl::Cord>> result_;
  UnaryConnection* connection_ = nullptr;
  bool ended_ = false;
  std::atomic<bool> was_accepted_ = false;
};

}  // namespace

absl::Status PeerClient::Call(const std::string& address, const std::string& path,
                              const google::protobuf::MessageLite& request,
                              google::protobuf::MessageLite* response,
                              consensus::Duration timeout) {
  if (handshaker_ != nullptr) timeout += kTimeForHandshake;
  const auto exchange = std::make_shared<Exchange>(
      thread_.queue(), handshaker_,
      UnaryConnection::Call{address, path, absl::Cord(request.SerializeAsString()),
                            Now() + timeout});
  std::future<absl::StatusOr<absl::Cord>> result = exchange->result();
  thread_.Run([exchange] { exchange->LookUp(); });
  if (result.wait_for(timeout) != std::future_status::ready) {
    thread_.Run([exchange] { exchange->Cancel(); });
    return exchange->Mark(absl::DeadlineExceededError("Deadline Exceeded"));
  }
  const absl::StatusOr<absl::Cord> received = result.get();
  if (!received.ok()) return exchange->Mark(received.status());
  const absl::StatusOr<absl::Cord> answer = consensus::wire::ChecksumReader().Read(*received);
  if (!answer.ok()) {
    CountDamagedMessage(address);
    return exchange->Mark(answer.status());
  }
  if (!response->ParseFromString(std::string(*answer))) {
    return exchange->Mark(absl::InternalError("an answer that cannot be parsed"));
  }
  return absl::OkStatus();
}

}  // namespace rasputin::server
