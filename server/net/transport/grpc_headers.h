// Reads and writes the headers that gRPC adds to HTTP/2.
//
// Every header of every request passes through RequestHeaders::Add, which also applies the rules of
// RFC 9113, sections 8.2 and 8.3. It allows any authority, and spaces around a value, because stock
// gRPC clients send both. nghttp2's own check would refuse them. The functions are pure.

#ifndef RASPUTIN_SERVER_NET_TRANSPORT_GRPC_HEADERS_H_
#define RASPUTIN_SERVER_NET_TRANSPORT_GRPC_HEADERS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "consensus/core/types.h"
#include "server/net/transport/call_labels.h"

namespace rasputin::server {

// Each header counts with its name, its value and 32 bytes more, as in HTTP/2.
inline constexpr size_t kMetadataBytesMax = 16 << 10;

// Says how the compressed messages of a stream are encoded. kZlib stands for gzip and deflate.
enum class Encoding : uint8_t { kIdentity, kZlib, kUnknown };

struct RequestHeaders {
  void Add(absl::string_view name, absl::string_view value);
  // The following three methods apply once all headers have been added.
  // Returns whether the headers break the rules of HTTP/2, so that the stream must be reset.
  bool IsMalformed() const;
  // Returns why the call must be refused.
  absl::Status Check() const;
  // Returns the status of the response. A client that does not know gRPC takes 200 for a success.
  absl::string_view HttpStatus() const;

  std::string path;
  // The first KiB of the first header `authorization`. It is a secret, and must never be logged.
  std::optional<std::string> authorization;
  bool authorization_repeated = false;  // The call has more than one such header.
  // etcd's clients send these two as `token` and `hasleader`. The token is cut and secret likewise.
  // Clients of JSON put `grpc-metadata-` before the names.
  std::string etcd_token;
  bool needs_leader = false;
  // The first 256 bytes of the header `rasputin-collection`, which only metrics use.
  std::string collection;
  // The first 256 bytes of these two headers, in lower case. The type of gRPC is not kept.
  std::string content_type;
  std::string content_encoding;
  // The header `rasputin-cluster`, or 0. A malformed one names no cluster that exists.
  uint64_t cluster_id = 0;
  CallLabels labels;
  std::optional<consensus::Duration> timeout;
  std::optional<uint64_t> content_length;
  std::optional<uint32_t> checksum;  // Other nodes send the CRC-32C of a unary request [H-25].
  Encoding encoding = Encoding::kIdentity;
  bool is_get = false;
  bool is_post = false;
  bool is_head = false;
  bool is_options = false;
  bool has_origin = false;       // A browser sends the request for a web page.
  bool of_prometheus_2 = false;  // Its user agent says so.
  bool timeout_unreadable = false;
  bool is_grpc = false;  // The content-type is that of gRPC with Protocol Buffers.
  size_t bytes = 0;

 private:
  // These return false if the header breaks a rule.
  bool AddPseudoHeader(absl::string_view name, absl::string_view value);
  bool AddRegularHeader(absl::string_view name, absl::string_view value);

  uint8_t seen_ = 0;  // It has a bit for each pseudo-header, and one for all other headers.
  bool breaks_a_rule_ = false;
};

// Reads a value of grpc-timeout. Returns nullopt if it is malformed or longer than a century.
std::optional<consensus::Duration> ParseTimeout(absl::string_view text);

// These convert between a text and the value of grpc-message.
std::string PercentEncode(absl::string_view text);
std::string PercentDecode(absl::string_view value);

// Returns the value of a header whose name ends in "-bin".
std::string EncodeBinaryHeader(absl::string_view bytes);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TRANSPORT_GRPC_HEADERS_H_
