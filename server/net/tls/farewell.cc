// Implements farewell.h, with the frames of RFC 9113 and the literal headers of RFC 7541.

#include "server/net/tls/farewell.h"

#include <sys/epoll.h>
#include <sys/socket.h>

#include <chrono>

#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "api/wire/big_endian.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

constexpr consensus::Duration kWaitMax = std::chrono::seconds(1);
constexpr size_t kFarewellBytesMax = 128 << 10;
constexpr uint32_t kAnswersMax = 32;

constexpr size_t kHttp2HeaderBytes = 9;
constexpr char kHeaders = 1;
constexpr char kSettings = 4;
constexpr char kGoaway = 7;
constexpr char kAcknowledges = 1;
constexpr char kEndsHeadersAndStream = 5;
constexpr uint32_t kInadequateSecurity = 12;

std::string Frame(char type, char flags, uint32_t stream, const std::string& payload) {
  return api::BigEndian(payload.size(), 3) + type + flags + api::BigEndian(stream, 4) + payload;
}

// The length has a prefix of seven bits (RFC 7541, 5.1).
std::string HpackString(absl::string_view text) {
  if (text.size() < 127) return absl::StrCat(api::BigEndian(text.size(), 1), text);
  std::string length = "\x7f";
  size_t rest = text.size() - 127;
  for (; rest >= 128; rest /= 128) length += api::BigEndian(128 + rest % 128, 1);
  return absl::StrCat(length, api::BigEndian(rest, 1), text);
}

std::string Literal(absl::string_view name, absl::string_view value) {
  return api::BigEndian(0, 1) + HpackString(name) + HpackString(value);
}

}  // namespace

void Farewell::OnAdded() {
  if (notice_ != Notice::kNone && SpeaksHttp1()) {
    constexpr absl::string_view kText = "this port takes only TLS; use https://\n";
    notice_ = Notice::kNone;
    Send(absl::StrCat("HTTP/1.1 400 Bad Request\r\ncontent-type: text/plain\r\n",
                      "connection: close\r\ncontent-length: ", kText.size(), "\r\n\r\n", kText));
    Finish();
  } else if (notice_ == Notice::kAnswer) {
    // After SETTINGS a client sends calls, whose outcome would be unknown without an answer.
    Send(Frame(kSettings, 0, 0, ""));
  } else {
    Finish();
  }
  Watch(socket_.fd(), EPOLLIN);  // If this fails, the timer still ends the connection.
  WakeAt(Now() + kWaitMax);
}

void Farewell::OnReady(uint32_t) {
  char bytes[16 << 10];
  const absl::StatusOr<size_t> count = ReceiveBytes(socket_.fd(), bytes, sizeof(bytes));
  if (!count.ok() || (received_bytes_ += *count) > kFarewellBytesMax) return Close();
  LookForCalls(absl::string_view(bytes, *count));
}

void Farewell::OnTimer(consensus::Instant) {
  Finish();
  Close();
}

// The handshake has seen the first bytes, and left them in the socket.
bool Farewell::SpeaksHttp1() const {
  char first[4] = {};
  recv(socket_.fd(), first, sizeof(first), MSG_PEEK);
  const absl::string_view method(first, sizeof(first));
  return method == "POST" || method == "GET " || method == "HEAD";
}

void Farewell::LookForCalls(absl::string_view bytes) {
  for (const char byte : bytes) {
    if (notice_ != Notice::kAnswer) return;
    if (skipped_bytes_ > 0) {
      --skipped_bytes_;
      continue;
    }
    frame_header_.push_back(byte);
    if (frame_header_.size() < kHttp2HeaderBytes) continue;
    if (frame_header_[3] == kHeaders) Answer(api::ReadBigEndian(frame_header_.substr(5)));
    skipped_bytes_ = api::ReadBigEndian(frame_header_.substr(0, 3));
    frame_header_.clear();
  }
}

// A GOAWAY would leave the calls unanswered that are on their way, such as a write behind a lookup.
void Farewell::Answer(uint32_t stream) {
  if (stream <= answered_stream_) return;
  if (std::exchange(answered_stream_, stream) == 0) Send(Frame(kSettings, kAcknowledges, 0, ""));
  Send(Frame(kHeaders, kEndsHeadersAndStream, stream,
             Literal(":status", "200") + Literal("content-type", "application/grpc") +
                 Literal("grpc-status", absl::StrCat(status_.raw_code())) +
                 Literal("grpc-message", status_.message())));
  if (++answers_ == kAnswersMax) SendGoaway();
}

void Farewell::SendGoaway() {
  if (std::exchange(notice_, Notice::kNone) == Notice::kNone) return;
  Send(Frame(kGoaway, 0, 0,
             absl::StrCat(api::BigEndian(answered_stream_, 4),
                          api::BigEndian(kInadequateSecurity, 4), status_.message())));
}

void Farewell::Finish() {
  SendGoaway();
  socket_.EndWriting();
}

// A new socket has room for these few bytes, and a failure shows at the next read.
void Farewell::Send(const std::string& frames) {
  absl::Cord bytes(frames);
  socket_.Write(&bytes).IgnoreError();
}

void Farewell::Close() {
  Unwatch(socket_.fd());
  Remove();
}

}  // namespace rasputin::server
