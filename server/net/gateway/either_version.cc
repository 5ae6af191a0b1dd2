// Implements either_version.h with a layer between the connection and its socket.

#include "server/net/gateway/either_version.h"

#include <poll.h>

#include <cstddef>
#include <memory>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "absl/strings/match.h"
#include "absl/strings/string_view.h"
#include "server/net/gateway/http1_bridge.h"

namespace rasputin::server {
namespace {

// No method of HTTP/1.1 begins as the preface of HTTP/2 does.
constexpr absl::string_view kPrefaceBegins = "PRI";
// The connection explains to a client of TLS that the port has none.
constexpr char kTlsRecordBegins = 0x16;

class VersionLayer final : public Socket::Cipher {
 public:
  explicit VersionLayer(Socket socket) : socket_(std::move(socket)) {}

  const Socket& socket() const { return socket_; }

  absl::StatusOr<size_t> Read(char* into, size_t size, bool* may_have_more) override {
    absl::StatusOr<size_t> count = !decided_            ? ReadFirst(into, size)
                                   : bridge_ != nullptr ? ReadThroughBridge(into, size)
                                                        : ReadDirectly(into, size);
    *may_have_more =
        bridge_ != nullptr ? HasInput() : socket_.may_have_more() || (decided_ && !first_.empty());
    return count;
  }

  absl::Status Write(absl::Cord* bytes) override {
    if (!decided_) {
      early_output_.Append(std::exchange(*bytes, absl::Cord()));
      return absl::OkStatus();
    }
    if (!early_output_.empty()) bytes->Prepend(std::exchange(early_output_, absl::Cord()));
    return bridge_ != nullptr ? WriteThroughBridge(bytes) : socket_.Write(bytes);
  }

  void EndWriting() override {
    decided_ = true;  // The connection drops all further input.
    bridge_.reset();
    socket_.EndWriting();
  }

  bool IsDistrusted() override { return socket_.IsDistrusted(); }
  bool HasInput() const override {
    return bridge_ != nullptr && (bridge_->HasFrames() || (unread_ && bridge_->WantsInput()));
  }
  size_t held_bytes() const override { return bridge_ == nullptr ? 0 : bridge_->bytes(); }

 private:
  absl::StatusOr<size_t> ReadFirst(char* into, size_t size) {
    absl::StatusOr<size_t> count = socket_.Read(into, Socket::kReadBytesMin);
    if (!count.ok()) return count;
    first_.append(into, *count);
    if (first_.size() < kPrefaceBegins.size()) return size_t{0};
    decided_ = true;
    if (absl::StartsWith(first_, kPrefaceBegins) || first_.front() == kTlsRecordBegins) {
      return ReadDirectly(into, size);
    }
    bridge_ = std::make_unique<Http1Bridge>();
    bridge_->FromClient(std::exchange(first_, {}));
    unread_ = socket_.may_have_more();
    return bridge_->ToServer(into, size);
  }

  absl::StatusOr<size_t> ReadDirectly(char* into, size_t size) {
    if (first_.empty()) return socket_.Read(into, size);
    const size_t count = first_.copy(into, size);
    first_.erase(0, count);
    first_.shrink_to_fit();
    return count;
  }

  absl::StatusOr<size_t> ReadThroughBridge(char* into, size_t size) {
    if (bridge_->WantsInput()) {
      absl::StatusOr<size_t> count = socket_.Read(into, Socket::kReadBytesMin);
      if (!count.ok()) return count;
      bridge_->FromClient({into, *count});
      unread_ = socket_.may_have_more();
    } else {
      // After a hang-up, the connection reads until it gets an error.
      pollfd hang_up{socket_.fd(), POLLRDHUP, 0};
      if (poll(&hang_up, 1, 0) > 0) {
        return absl::UnavailableError("the other side closed the connection");
      }
      unread_ = true;
    }
    return bridge_->ToServer(into, size);
  }

  // Frames stay in `bytes` until the network has taken their translation. So the connection sees a
  // slow client, counts its memory, and does not close before the last byte is out.
  absl::Status WriteThroughBridge(absl::Cord* bytes) {
    while (true) {
      absl::Status status = socket_.Write(bridge_->to_client());
      if (!status.ok() || !bridge_->to_client()->empty()) return status;
      bytes->RemovePrefix(std::exchange(translated_bytes_, 0));
      if (bytes->empty()) return status;
      for (const absl::string_view chunk : bytes->Chunks()) {
        if (!bridge_->FromServer(chunk)) return absl::InternalError("an answer is not HTTP/2");
      }
      translated_bytes_ = bytes->size();
    }
  }

  Socket socket_;
  bool decided_ = false;
  std::string first_;  // These bytes were read to decide.
  absl::Cord early_output_;
  std::unique_ptr<Http1Bridge> bridge_;  // It is null for HTTP/2.
  bool unread_ = false;                  // The socket may have input for the bridge.
  size_t translated_bytes_ = 0;
};

}  // namespace

Socket AcceptEitherVersion(Socket socket) {
  if (socket.HasAgreedOnHttp2()) return socket;
  auto layer = std::make_unique<VersionLayer>(std::move(socket));
  const Socket& below = layer->socket();
  return Socket::Over(below, std::move(layer));
}

}  // namespace rasputin::server
