// Implements grpc_headers.h.

#include "server/net/transport/grpc_headers.h"

#include <algorithm>
#include <chrono>
#include <cstring>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "api/text/hex.h"

namespace rasputin::server {
namespace {

constexpr size_t kHeaderOverheadBytes = 32;
// Every token is far shorter, and each open call keeps a copy.
constexpr size_t kAuthorizationBytesMax = 1 << 10;
constexpr size_t kNameBytesMax = 256;
// Nanoseconds in 64 bits end after 292 years.
constexpr consensus::Duration kTimeoutMax = std::chrono::hours(100 * 366 * 24);

constexpr uint8_t kSeenMethod = 1;
constexpr uint8_t kSeenScheme = 2;
constexpr uint8_t kSeenPath = 4;
constexpr uint8_t kSeenAuthority = 8;
constexpr uint8_t kSeenRegular = 16;
constexpr uint8_t kSeenRequired = kSeenMethod | kSeenScheme | kSeenPath;

constexpr absl::string_view kTimeoutLetters = "numSMH";

// Another suffix, such as "+json", names another encoding of the messages.
bool IsGrpcType(absl::string_view type) {
  if (!absl::ConsumePrefix(&type, "application/grpc")) return false;
  if (!absl::ConsumePrefix(&type, "+protobuf")) absl::ConsumePrefix(&type, "+proto");
  return type.empty() || type[0] == ';';
}

bool IsDecimal(absl::string_view text) {
  return !text.empty() && std::all_of(text.begin(), text.end(), absl::ascii_isdigit);
}

bool HasFormOfTimeout(absl::string_view text) {
  return IsDecimal(text.substr(0, text.size() - 1)) &&
         absl::StrContains(kTimeoutLetters, text.back());
}

bool IsFieldName(absl::string_view name) {
  return !name.empty() && std::all_of(name.begin(), name.end(), [](unsigned char byte) {
    return byte > ' ' && byte <= '~' && byte != ':' && !absl::ascii_isupper(byte);
  });
}

// Skips eight bytes at a time while none of them is below 16, which is nearly always so.
bool IsFieldValue(absl::string_view value) {
  constexpr uint64_t kEachByte = 0x0101010101010101;
  for (uint64_t word = 0; value.size() >= sizeof(word); value.remove_prefix(sizeof(word))) {
    memcpy(&word, value.data(), sizeof(word));
    if (((word - 0x10 * kEachByte) & ~word & 0x80 * kEachByte) != 0) break;
  }
  return std::none_of(value.begin(), value.end(),
                      [](char byte) { return byte == '\0' || byte == '\r' || byte == '\n'; });
}

// These headers concern one connection of HTTP/1.
bool IsForOneConnection(absl::string_view name) {
  return name == "connection" || name == "keep-alive" || name == "proxy-connection" ||
         name == "transfer-encoding" || name == "upgrade";
}

}  // namespace

void RequestHeaders::Add(absl::string_view name, absl::string_view value) {
  bytes += name.size() + value.size() + kHeaderOverheadBytes;
  if (name == "content-type") is_grpc = IsGrpcType(value);
  if (bytes > kMetadataBytesMax) return;
  const bool is_pseudo = !name.empty() && name.front() == ':';
  const bool added = is_pseudo ? AddPseudoHeader(name, value) : AddRegularHeader(name, value);
  if (!added || !IsFieldValue(value)) breaks_a_rule_ = true;
}

bool RequestHeaders::AddPseudoHeader(absl::string_view name, absl::string_view value) {
  uint8_t bit = 0;
  if (name == ":path") {
    bit = kSeenPath;
    path.assign(value.data(), value.size());
  } else if (name == ":method") {
    bit = kSeenMethod;
    is_post = value == "POST";
    is_get = value == "GET";
    is_head = value == "HEAD";
    is_options = value == "OPTIONS";
  } else if (name == ":scheme") {
    bit = kSeenScheme;
  } else if (name == ":authority") {
    bit = kSeenAuthority;
  }
  const bool is_in_place = (seen_ & (bit | kSeenRegular)) == 0;
  seen_ |= bit;
  return bit != 0 && is_in_place && (!value.empty() || bit == kSeenAuthority);
}

bool RequestHeaders::AddRegularHeader(absl::string_view name, absl::string_view value) {
  seen_ |= kSeenRegular;
  if (name == "content-type") {
    if (!is_grpc) content_type = absl::AsciiStrToLower(value.substr(0, kNameBytesMax));
    return true;
  }
  if (name == "user-agent") of_prometheus_2 = absl::StartsWith(value, "Prometheus/2.");
  if (name == "user-agent" || name == "grpc-accept-encoding") return true;
  if (name == "te") return value == "trailers" || absl::EqualsIgnoreCase(value, "trailers");
  if (name == "grpc-timeout") {
    timeout = ParseTimeout(value);
    timeout_unreadable = !timeout.has_value() && !HasFormOfTimeout(value);
  } else if (name == "authorization") {
    authorization_repeated = authorization.has_value();
    if (!authorization_repeated) authorization.emplace(value.substr(0, kAuthorizationBytesMax));
  } else if (name == "token" || name == "grpc-metadata-token") {
    if (etcd_token.empty()) etcd_token = std::string(value.substr(0, kAuthorizationBytesMax));
  } else if (name == "hasleader" || name == "grpc-metadata-hasleader") {
    needs_leader = value == "true";
  } else if (name == "rasputin-tag") {
    labels.ReadTag(value);
  } else if (name == "traceparent") {
    labels.ReadTraceparent(value);
  } else if (name == "origin") {
    has_origin = true;
  } else if (name == "rasputin-collection") {
    collection = std::string(value.substr(0, kNameBytesMax));
  } else if (name == "content-encoding") {
    content_encoding = absl::AsciiStrToLower(value.substr(0, kNameBytesMax));
  } else if (name == "rasputin-cluster") {
    if (!absl::SimpleAtoi(value, &cluster_id)) cluster_id = UINT64_MAX;
  } else if (name == "grpc-encoding") {
    if (value == "identity") return true;
    encoding = value == "gzip" || value == "deflate" ? Encoding::kZlib : Encoding::kUnknown;
  } else if (name == "rasputin-checksum") {
    return absl::SimpleAtoi(value, &checksum.emplace());
  } else if (name == "content-length") {
    return !content_length.has_value() && IsDecimal(value) &&
           absl::SimpleAtoi(value, &content_length.emplace());
  } else {
    return IsFieldName(name) && !IsForOneConnection(name);
  }
  return true;
}

// Headers beyond the limit are not read, so nobody knows what is missing.
bool RequestHeaders::IsMalformed() const {
  return breaks_a_rule_ || (bytes <= kMetadataBytesMax && (seen_ & kSeenRequired) != kSeenRequired);
}

absl::Status RequestHeaders::Check() const {
  if (bytes > kMetadataBytesMax) {
    return absl::ResourceExhaustedError(absl::StrCat("the metadata of the call has ", bytes,
                                                     " bytes; send at most ", kMetadataBytesMax));
  }
  if (!is_grpc) {
    return absl::InternalError(
        "this port speaks gRPC with Protocol Buffers; use the content-type application/grpc");
  }
  if (!is_post) return absl::InternalError("this port speaks gRPC; use the method POST");
  if (timeout_unreadable) {
    return absl::InternalError("grpc-timeout is malformed; send digits and a unit, such as 500m");
  }
  return absl::OkStatus();
}

absl::string_view RequestHeaders::HttpStatus() const {
  if (!is_grpc) return "415";
  return is_post || bytes > kMetadataBytesMax ? "200" : "405";
}

std::optional<consensus::Duration> ParseTimeout(absl::string_view text) {
  static constexpr consensus::Duration kUnits[] = {
      std::chrono::nanoseconds(1), std::chrono::microseconds(1), std::chrono::milliseconds(1),
      std::chrono::seconds(1),     std::chrono::minutes(1),      std::chrono::hours(1)};
  if (text.empty()) return std::nullopt;
  const size_t unit = kTimeoutLetters.find(text.back());
  text.remove_suffix(1);
  int64_t count = 0;
  if (unit == absl::string_view::npos || !absl::SimpleAtoi(text, &count) || count < 0 ||
      count > kTimeoutMax / kUnits[unit]) {
    return std::nullopt;
  }
  return count * kUnits[unit];
}

std::string PercentEncode(absl::string_view text) {
  static constexpr char kDigits[] = "0123456789ABCDEF";
  std::string value;
  for (size_t i = 0; i < text.size(); ++i) {
    const auto byte = static_cast<unsigned char>(text[i]);
    // HTTP/2 forbids a space at either end of a value.
    const bool inner_space = byte == ' ' && i > 0 && i + 1 < text.size();
    if (inner_space || (byte > ' ' && byte <= '~' && byte != '%')) {
      value.push_back(text[i]);
    } else {
      value.append({'%', kDigits[byte >> 4], kDigits[byte & 15]});
    }
  }
  return value;
}

std::string PercentDecode(absl::string_view value) {
  std::string text;
  for (size_t i = 0; i < value.size(); ++i) {
    if (value[i] == '%' && i + 2 < value.size() && absl::ascii_isxdigit(value[i + 1]) &&
        absl::ascii_isxdigit(value[i + 2])) {
      text += api::BytesOfHex(value.substr(i + 1, 2)).value();
      i += 2;
    } else {
      text.push_back(value[i]);
    }
  }
  return text;
}

std::string EncodeBinaryHeader(absl::string_view bytes) {
  std::string value = absl::Base64Escape(bytes);
  while (!value.empty() && value.back() == '=') value.pop_back();
  return value;
}

}  // namespace rasputin::server
