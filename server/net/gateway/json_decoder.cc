// Implements json_decoder.h.

#include "server/net/gateway/json_decoder.h"

#include <algorithm>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "google/protobuf/message.h"
#include "google/protobuf/util/json_util.h"
#include "google/protobuf/util/type_resolver.h"
#include "google/protobuf/util/type_resolver_util.h"
#include "server/net/gateway/long_values.h"
#include "server/net/transport/message_reader.h"

namespace rasputin::server {
namespace {

constexpr char kTypeUrlPrefix[] = "type.googleapis.com";

// Finds errors of syntax, and names that their enum lacks. Protobuf's parser would skip such a name
// like an unknown field, and so turn a comparison into another one.
class JsonJudge final : public nlohmann::json_sax<nlohmann::json> {
 public:
  explicit JsonJudge(const google::protobuf::Descriptor* type) : type_(type) {}

  // After a failure, this is the field with the unknown name, or null if the syntax is wrong.
  const google::protobuf::FieldDescriptor* misnamed() const { return misnamed_; }

  bool start_object(size_t /*members*/) override {
    const google::protobuf::FieldDescriptor* field = Field();
    open_.push_back({open_.empty() ? type_ : field == nullptr ? nullptr : field->message_type()});
    return true;
  }
  bool end_object() override {
    open_.pop_back();
    return true;
  }
  bool key(std::string& name) override {
    Object& object = open_.back();
    object.field = nullptr;
    for (int i = 0; object.type != nullptr && i < object.type->field_count(); ++i) {
      const google::protobuf::FieldDescriptor* field = object.type->field(i);
      if (field->name() == name || field->json_name() == name) object.field = field;
    }
    return true;
  }
  bool string(std::string& text) override {
    const google::protobuf::FieldDescriptor* field = Field();
    if (field == nullptr || field->enum_type() == nullptr) return true;
    int number = 0;
    const auto* value = absl::SimpleAtoi(text, &number)
                            ? field->enum_type()->FindValueByNumber(number)
                            : field->enum_type()->FindValueByName(text);
    if (value == nullptr) misnamed_ = field;
    return value != nullptr;
  }
  bool parse_error(size_t, const std::string&, const nlohmann::json::exception&) override {
    return false;
  }
  bool start_array(size_t /*elements*/) override { return true; }
  bool end_array() override { return true; }
  bool null() override { return true; }
  bool boolean(bool) override { return true; }
  bool number_integer(number_integer_t) override { return true; }
  bool number_unsigned(number_unsigned_t) override { return true; }
  bool number_float(number_float_t, const std::string&) override { return true; }
  bool binary(binary_t&) override { return true; }

 private:
  // The members are null within an unknown field.
  struct Object {
    const google::protobuf::Descriptor* type = nullptr;
    const google::protobuf::FieldDescriptor* field = nullptr;  // The last key names it.
  };

  const google::protobuf::FieldDescriptor* Field() const {
    return open_.empty() ? nullptr : open_.back().field;
  }

  const google::protobuf::Descriptor* const type_;
  const google::protobuf::FieldDescriptor* misnamed_ = nullptr;
  std::vector<Object> open_;
};

absl::Status CheckJson(absl::string_view json, const google::protobuf::Descriptor* type) {
  JsonJudge judge(type);
  if (nlohmann::json::sax_parse(json.data(), json.data() + json.size(), &judge))
    return absl::OkStatus();
  if (judge.misnamed() == nullptr)
    return absl::InvalidArgumentError("invalid character in the request; send valid JSON");
  std::string message =
      absl::StrCat("proto: unknown value for ", judge.misnamed()->full_name(), "; send one of");
  const google::protobuf::EnumDescriptor& names = *judge.misnamed()->enum_type();
  for (int i = 0; i < names.value_count(); ++i)
    absl::StrAppend(&message, i == 0 ? " " : ", ", names.value(i)->name());
  return absl::InvalidArgumentError(message);
}

absl::StatusOr<absl::Cord> EncodeJson(absl::string_view json,
                                      const google::protobuf::Descriptor* type) {
  namespace util = google::protobuf::util;
  static util::TypeResolver* const kResolver = util::NewTypeResolverForDescriptorPool(
      kTypeUrlPrefix, google::protobuf::DescriptorPool::generated_pool());
  if (absl::Status checked = CheckJson(json, type); !checked.ok()) return checked;
  util::JsonParseOptions options;
  options.ignore_unknown_fields = true;
  const std::string url = absl::StrCat(kTypeUrlPrefix, "/", type->full_name());
  std::string message;
  // Protobuf's own complaints quote keys and values, so they are not returned.
  if (util::JsonToBinaryString(kResolver, url, {json.data(), json.size()}, &message, options)
          .ok()) {
    return absl::Cord(std::move(message));
  }
  return absl::InvalidArgumentError(
      absl::StrCat("proto: invalid value for a field of ", type->full_name(),
                   "; check the types and the nesting, and send bytes in base64"));
}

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
    if (in_string_) {
      at = SkipToQuote(bytes, at);
      if (at < bytes.size()) in_string_ = std::exchange(escaped_, false);
      continue;
    }
    const char byte = bytes[at];
    const bool opens = byte == '{' || byte == '[';
    in_string_ = byte == '"';
    if (opens) ++depth_;
    if (opens || byte == ',') ++values_;
    if (byte == '}' || byte == ']') --depth_;
    if (depth_ == 0 || depth_ > kDepthMax || values_ > values_max) return at + 1;
  }
  return bytes.size();
}

size_t JsonDecoder::SkipToQuote(absl::string_view bytes, size_t at) {
  const size_t end = std::min(bytes.find('"', at), bytes.size());
  size_t backslashes = 0;
  while (at + backslashes < end && bytes[end - backslashes - 1] == '\\') ++backslashes;
  escaped_ = (backslashes % 2 == 1) != (escaped_ && at + backslashes == end);
  return end;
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
  return MessageReader::TooLarge(text_.size(), message_bytes_max, /*words_of_go=*/true);
}

absl::StatusOr<absl::Cord> JsonDecoder::Convert(absl::Cord text) const {
  const absl::string_view json = text.Flatten();
  LongValues long_values;
  if (const std::optional<std::string> shortened = long_values.TakeFrom(json)) {
    const absl::StatusOr<absl::Cord> bytes = EncodeJson(*shortened, type_);
    if (!bytes.ok()) return bytes.status();
    const std::unique_ptr<google::protobuf::Message> message(
        google::protobuf::MessageFactory::generated_factory()->GetPrototype(type_)->New());
    if (message->ParseFromString(std::string(*bytes)) && long_values.PutInto(message.get())) {
      return absl::Cord(message->SerializeAsString());
    }
  }
  return EncodeJson(json, type_);
}

}  // namespace rasputin::server
