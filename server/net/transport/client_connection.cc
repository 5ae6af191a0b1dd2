// Implements client_connection.h.

#include "server/net/transport/client_connection.h"

#include <glog/logging.h>
#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <iterator>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "server/net/transport/grpc_headers.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

// The other side sends only receipts of a few bytes.
constexpr size_t kAnswerBytesMax = 1 << 20;
constexpr consensus::Duration kSilenceLookInterval = std::chrono::seconds(1);
constexpr int kSilentLooksMax = 15;

}  // namespace

ClientConnection::ClientConnection(Socket socket, const std::string& authority,
                                   const std::string& path, Hooks hooks)
    : Connection(std::move(socket), {/*is_server=*/false, /*between_nodes=*/true, 0}),
      hooks_(std::move(hooks)),
      stream_(kAnswerBytesMax) {
  const nghttp2_nv headers[] = {
      Header(":method", "POST"),
      Header(":scheme", this->socket().remote().encrypted ? "https" : "http"),
      Header(":path", path),
      Header(":authority", authority),
      Header("te", "trailers"),
      Header("content-type", "application/grpc")};
  const nghttp2_data_provider provider = ProviderOf(&stream_);
  stream_.id =
      nghttp2_submit_request(session(), nullptr, headers, std::size(headers), &provider, &stream_);
  CHECK_GT(stream_.id, 0);
}

void ClientConnection::Send(absl::Cord message, bool report) {
  report_ |= report;
  stream_.WatchRelease(message);
  stream_.writer.Add(std::move(message));
  NoteOutput(&stream_);
}

void ClientConnection::OnHeader(StreamState*, absl::string_view name, absl::string_view value) {
  if (name == "grpc-message") reason_ = PercentDecode(value);
}

void ClientConnection::OnFlush() {
  Connection::OnFlush();
  if (!report_ || ended()) return;
  if (HasOutput()) {
    if (!blocked_since_.has_value() && IsCongested()) blocked_since_ = Now();
    return;
  }
  report_ = false;
  const std::optional<consensus::Instant> since = std::exchange(blocked_since_, std::nullopt);
  hooks_.written(since.has_value() ? Now() - *since : consensus::Duration::zero());
}

void ClientConnection::OnStreamClosed(StreamState*, uint32_t error) {
  if (reason_.empty() && error != NGHTTP2_NO_ERROR) {
    reason_ = absl::StrCat("the stream was reset with ", nghttp2_http2_strerror(error));
  }
  stream_.reader.End();
  Schedule();
}

void ClientConnection::OnTimer(consensus::Instant now) {
  if (now >= closes_at_) return Close("this node has closed the stream");
  if (now >= looks_at_) {
    looks_at_ = now + kSilenceLookInterval;
    if ((has_heartbeats_ || !answered_) && ++silent_looks_ > kSilentLooksMax) return Close(kSilent);
  }
  WakeAt(std::min(closes_at_, looks_at_));
  Connection::OnTimer(now);
}

void ClientConnection::Dispatch() {
  if (greeted() && !std::exchange(started_, true)) hooks_.started();
  while (const std::optional<absl::Cord> message = TakeMessage(&stream_, Encoding::kIdentity)) {
    silent_looks_ = 0;
    has_heartbeats_ |= message->empty();
    if (!std::exchange(answered_, true)) hooks_.answered();
  }
  if (stream_.reader.AtEnd()) Close("the other side closed the stream");
}

void ClientConnection::OnEnd(const std::string& reason) {
  hooks_.ended(reason_.empty() ? reason : reason_);
}

}  // namespace rasputin::server
