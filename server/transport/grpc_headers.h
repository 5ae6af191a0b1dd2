// Reads and writes the headers that gRPC adds to HTTP/2.
//
// Every header of every request passes through RequestHeaders::Add. The functions are pure.

#ifndef RASPUTIN_SERVER_TRANSPORT_GRPC_HEADERS_H_
#define RASPUTIN_SERVER_TRANSPORT_GRPC_HEADERS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "consensus/core/types.h"

namespace rasputin::server {

// Each header counts with its name, its value and 32 bytes more, as in HTTP/2.
inline constexpr size_t kMetadataBytesMax = 16 << 10;

// Says how the compressed messages of a stream are encoded. kZlib stands for gzip and deflate.
enum class Encoding : uint8_t { kIdentity, kZlib, kUnknown };

struct RequestHeaders {
  void Add(absl::string_view name, absl::string_view value);
  // Returns why the call must be refused, once all headers have been added.
  absl::Status Check() const;

  std::string path;
  // The first KiB of the first header `authorization`. It is a secret, and must never be logged.
  std::optional<std::string> authorization;
  bool authorization_repeated = false;  // The call has more than one such header.
  // The first 256 bytes of the header `rasputin-collection`, which only OTLP uses.
  std::string collection;
  // The header `rasputin-cluster`, or 0. A malformed one names no cluster that exists.
  uint64_t cluster_id = 0;
  std::optional<consensus::Duration> timeout;
  Encoding encoding = Encoding::kIdentity;
  bool is_post = false;
  bool is_grpc = false;  // The content-type is that of gRPC.
  size_t bytes = 0;
};

// Reads a value of grpc-timeout. One that is malformed or longer than a century means no timeout.
std::optional<consensus::Duration> ParseTimeout(absl::string_view text);

// These convert between a text and the value of grpc-message.
std::string PercentEncode(absl::string_view text);
std::string PercentDecode(absl::string_view value);

// Returns the value of a header whose name ends in "-bin".
std::string EncodeBinaryHeader(absl::string_view bytes);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_TRANSPORT_GRPC_HEADERS_H_
