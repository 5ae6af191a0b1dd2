// Implements json_decoder.h.

#include "server/net/gateway/json_decoder.h"

#include <nlohmann/json.hpp>
#include <string>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "google/protobuf/util/json_util.h"
#include "google/protobuf/util/type_resolver.h"
#include "google/protobuf/util/type_resolver_util.h"

namespace rasputin::server {
namespace {

constexpr char kTypeUrlPrefix[] = "type.googleapis.com";

}  // namespace

absl::Status JsonDecoder::Split(absl::string_view bytes, bool last, size_t message_bytes_max,
                                std::vector<absl::Cord>* texts) {
  while (many_ || !has_request_) {
    if (text_.empty()) bytes = absl::StripLeadingAsciiWhitespace(bytes);
    if (bytes.empty()) break;
    if (text_.empty() && bytes.front() != '{') {
      return absl::InvalidArgumentError(
          "invalid character looking for beginning of value; send a JSON object");
    }
    const size_t size = Scan(bytes, message_bytes_max / kMessageBytesPerValue);
    text_.Append(bytes.substr(0, size));
    bytes.remove_prefix(size);
    if (absl::Status status = CheckBounds(message_bytes_max); !status.ok()) {
      text_.Clear();
      return status;
    }
    if (depth_ > 0) break;
    texts->push_back(std::exchange(text_, absl::Cord()));
    values_ = 0;
    has_request_ = true;
  }
  if (!last) return absl::OkStatus();
  text_.Clear();
  if (depth_ > 0) return absl::InvalidArgumentError("unexpected EOF");
  if (!many_ && !has_request_) texts->emplace_back("{}");
  return absl::OkStatus();
}

size_t JsonDecoder::Scan(absl::string_view bytes, size_t values_max) {
  for (size_t at = 0; at < bytes.size(); ++at) {
    const char byte = bytes[at];
    if (in_string_) {
      in_string_ = escaped_ || byte != '"';
      escaped_ = !escaped_ && byte == '\\';
      continue;
    }
    const bool opens = byte == '{' || byte == '[';
    in_string_ = byte == '"';
    if (opens) ++depth_;
    if (opens || byte == ',') ++values_;
    if (byte == '}' || byte == ']') --depth_;
    if (depth_ == 0 || depth_ > kDepthMax || values_ > values_max) return at + 1;
  }
  return bytes.size();
}

absl::Status JsonDecoder::CheckBounds(size_t message_bytes_max) const {
  if (depth_ > kDepthMax) {
    return absl::InvalidArgumentError(
        absl::StrCat("exceeded max depth; nest at most ", kDepthMax, " objects and arrays"));
  }
  if (values_ > message_bytes_max / kMessageBytesPerValue) {
    return absl::InvalidArgumentError("etcdserver: request is too large");
  }
  if (text_.size() <= kTextBytesPerByte * message_bytes_max) return absl::OkStatus();
  return absl::ResourceExhaustedError(absl::StrCat("grpc: received message larger than max (",
                                                   text_.size(), " vs. ", message_bytes_max, ")"));
}

absl::StatusOr<absl::Cord> JsonDecoder::Convert(absl::Cord text) const {
  namespace util = google::protobuf::util;
  static util::TypeResolver* const kResolver = util::NewTypeResolverForDescriptorPool(
      kTypeUrlPrefix, google::protobuf::DescriptorPool::generated_pool());
  const absl::string_view json = text.Flatten();
  if (!nlohmann::json::accept(json.data(), json.data() + json.size())) {
    return absl::InvalidArgumentError("invalid character in the request; send valid JSON");
  }
  util::JsonParseOptions options;
  options.ignore_unknown_fields = true;
  const std::string url = absl::StrCat(kTypeUrlPrefix, "/", type_->full_name());
  std::string message;
  // Protobuf's own complaints quote keys and values, so they are not returned.
  if (util::JsonToBinaryString(kResolver, url, {json.data(), json.size()}, &message, options)
          .ok()) {
    return absl::Cord(std::move(message));
  }
  return absl::InvalidArgumentError(
      absl::StrCat("proto: invalid value for a field of ", type_->full_name(),
                   "; check the types and the nesting, and send bytes in base64"));
}

}  // namespace rasputin::server
