// Implements grpc_headers.h.

#include "server/transport/grpc_headers.h"

#include <chrono>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"

namespace rasputin::server {
namespace {

constexpr size_t kHeaderOverheadBytes = 32;
// Every token is far shorter, and each open call keeps a copy.
constexpr size_t kAuthorizationBytesMax = 1 << 10;
constexpr size_t kCollectionBytesMax = 256;
// Nanoseconds in 64 bits end after 292 years.
constexpr consensus::Duration kTimeoutMax = std::chrono::hours(100 * 366 * 24);

bool IsGrpcType(absl::string_view type) {
  return absl::ConsumePrefix(&type, "application/grpc") &&
         (type.empty() || type[0] == '+' || type[0] == ';');
}

}  // namespace

void RequestHeaders::Add(absl::string_view name, absl::string_view value) {
  bytes += name.size() + value.size() + kHeaderOverheadBytes;
  if (name == "content-type") is_grpc = IsGrpcType(value);
  if (bytes > kMetadataBytesMax) return;
  if (name == ":path") {
    path.assign(value.data(), value.size());
  } else if (name == ":method") {
    is_post = value == "POST";
  } else if (name == "rasputin-collection") {
    collection = std::string(value.substr(0, kCollectionBytesMax));
  } else if (name == "rasputin-cluster") {
    if (!absl::SimpleAtoi(value, &cluster_id)) cluster_id = UINT64_MAX;
  } else if (name == "authorization") {
    authorization_repeated = authorization.has_value();
    if (!authorization_repeated) authorization.emplace(value.substr(0, kAuthorizationBytesMax));
  } else if (name == "grpc-timeout") {
    timeout = ParseTimeout(value);
  } else if (name == "grpc-encoding" && value != "identity") {
    encoding = value == "gzip" || value == "deflate" ? Encoding::kZlib : Encoding::kUnknown;
  }
}

absl::Status RequestHeaders::Check() const {
  if (bytes > kMetadataBytesMax) {
    return absl::ResourceExhaustedError(absl::StrCat("the metadata of the call has ", bytes,
                                                     " bytes; send at most ", kMetadataBytesMax));
  }
  if (!is_grpc) {
    return absl::InternalError("this port speaks gRPC; use the content-type application/grpc");
  }
  if (!is_post) return absl::InternalError("this port speaks gRPC; use the method POST");
  return absl::OkStatus();
}

std::optional<consensus::Duration> ParseTimeout(absl::string_view text) {
  static constexpr absl::string_view kLetters = "numSMH";
  static constexpr consensus::Duration kUnits[] = {
      std::chrono::nanoseconds(1), std::chrono::microseconds(1), std::chrono::milliseconds(1),
      std::chrono::seconds(1),     std::chrono::minutes(1),      std::chrono::hours(1)};
  if (text.empty()) return std::nullopt;
  const size_t unit = kLetters.find(text.back());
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
      text += absl::HexStringToBytes(value.substr(i + 1, 2));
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
