// Implements unary_connection.h.

#include "server/net/transport/unary_connection.h"

#include <glog/logging.h>
#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <iterator>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "api/checksum/crc32c.h"
#include "server/net/transport/grpc_headers.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

constexpr size_t kResponseBytesMax = 64 << 20;

}  // namespace

UnaryConnection::UnaryConnection(Socket socket, const Call& call, Done done)
    : Connection(std::move(socket), {/*is_server=*/false, /*between_nodes=*/true, 0}),
      done_(std::move(done)),
      stream_(kResponseBytesMax) {
  const int64_t left_ms = (call.deadline - Now()) / std::chrono::milliseconds(1);
  const std::string timeout = absl::StrCat(std::max<int64_t>(left_ms, 1), "m");
  const std::string checksum = absl::StrCat(api::Crc32c(call.request));
  const nghttp2_nv headers[] = {
      Header(":method", "POST"),
      Header(":scheme", this->socket().remote().encrypted ? "https" : "http"),
      Header(":path", call.path),
      Header(":authority", call.authority),
      Header("te", "trailers"),
      Header("content-type", "application/grpc"),
      Header("rasputin-checksum", checksum),
      Header("grpc-timeout", timeout)};
  stream_.writer.Add(call.request);
  const nghttp2_data_provider provider = ProviderOf(&stream_);
  stream_.id =
      nghttp2_submit_request(session(), nullptr, headers, std::size(headers), &provider, &stream_);
  CHECK_GT(stream_.id, 0);
}

void UnaryConnection::OnHeader(StreamState*, absl::string_view name, absl::string_view value) {
  if (name == "grpc-message") message_ = PercentDecode(value);
  if (name != "grpc-status") return;
  uint32_t code = 0;
  const bool known = absl::SimpleAtoi(value, &code) &&
                     code <= static_cast<uint32_t>(absl::StatusCode::kUnauthenticated);
  code_ = known ? static_cast<absl::StatusCode>(code) : absl::StatusCode::kUnknown;
}

void UnaryConnection::OnStreamClosed(StreamState*, uint32_t) {
  stream_.reader.End();
  Schedule();
}

void UnaryConnection::Dispatch() {
  while (std::optional<absl::Cord> message = TakeMessage(&stream_, Encoding::kIdentity)) {
    response_ = std::move(message);
  }
  if (!stream_.reader.AtEnd()) return;
  const absl::Status& status = stream_.reader.status();
  Close(status.ok() ? "the other side ended the call without an answer"
                    : std::string(status.message()));
}

void UnaryConnection::OnEnd(const std::string& reason) {
  if (!code_.has_value()) return done_(absl::UnavailableError(reason));
  if (*code_ != absl::StatusCode::kOk) return done_(absl::Status(*code_, message_));
  if (!response_.has_value()) return done_(absl::UnavailableError(reason));
  done_(*std::move(response_));
}

}  // namespace rasputin::server
