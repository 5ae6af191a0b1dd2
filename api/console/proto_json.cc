// Implements proto_json.h with protobuf's json_util.

#include "api/console/proto_json.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/text/utf8.h"
#include "google/protobuf/descriptor.h"
#include "google/protobuf/io/coded_stream.h"
#include "google/protobuf/stubs/common.h"
#include "google/protobuf/type.pb.h"
#include "google/protobuf/util/json_util.h"
#include "google/protobuf/util/type_resolver.h"
#include "google/protobuf/util/type_resolver_util.h"
#include "google/protobuf/wire_format_lite.h"
#include "google/protobuf/wrappers.pb.h"

namespace rasputin::api {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using google::protobuf::util::TypeResolver;

constexpr char kTypeHost[] = "type.googleapis.com";

void RepairUtf8(char* text, size_t size) {
  for (size_t at = 0; at < size;) {
    char32_t character = 0;
    const size_t bytes = api::FirstCharacter({text + at, size - at}, &character);
    if (bytes == 0) text[at] = '?';
    at += std::max<size_t>(bytes, 1);
  }
}

// No length changes, so the encoding stays valid. Other faults are left to the parser.
void RepairEncoded(const Descriptor& type, char* bytes, int size, int depth) {
  using Wire = google::protobuf::internal::WireFormatLite;
  constexpr int kDepthMax = 32;
  google::protobuf::io::CodedInputStream input(reinterpret_cast<const uint8_t*>(bytes), size);
  while (const uint32_t tag = input.ReadTag()) {
    const FieldDescriptor* field = type.FindFieldByNumber(Wire::GetTagFieldNumber(tag));
    if (field == nullptr || Wire::GetTagWireType(tag) != Wire::WIRETYPE_LENGTH_DELIMITED) {
      if (!Wire::SkipField(&input, tag)) return;
      continue;
    }
    int length = 0;
    if (!input.ReadVarintSizeAsInt(&length)) return;
    char* content = bytes + input.CurrentPosition();
    if (!input.Skip(length)) return;
    if (field->type() == FieldDescriptor::TYPE_STRING) RepairUtf8(content, length);
    if (field->type() == FieldDescriptor::TYPE_MESSAGE && depth < kDepthMax) {
      RepairEncoded(*field->message_type(), content, length, depth + 1);
    }
  }
}

// Describes each message without its hidden fields, which the printer then skips as unknown. To
// clear them would not do, because they would be printed with their defaults.
class FilteredTypes final : public TypeResolver {
 public:
  // Protobuf 3 has a class of its own for this.
  using Result = decltype(std::declval<TypeResolver>().ResolveEnumType("", nullptr));

  FilteredTypes(const google::protobuf::DescriptorPool* pool, FieldFilter filter)
      : pool_(pool),
        filter_(filter),
        all_(google::protobuf::util::NewTypeResolverForDescriptorPool(kTypeHost, pool)) {}

  Result ResolveEnumType(const std::string& url, google::protobuf::Enum* type) override {
    return all_->ResolveEnumType(url, type);
  }

  Result ResolveMessageType(const std::string& url, google::protobuf::Type* type) override {
    Result result = all_->ResolveMessageType(url, type);
    if (!result.ok() || filter_ == nullptr) return result;
    const Descriptor& whole = *pool_->FindMessageTypeByName(type->name());
    if (whole.map_key() != nullptr || whole.well_known_type() != 0) return result;
    auto& fields = *type->mutable_fields();
    const auto is_hidden = [&](const google::protobuf::Field& field) {
      return !filter_(*whole.FindFieldByNumber(field.number()));
    };
    fields.erase(std::remove_if(fields.begin(), fields.end(), is_hidden), fields.end());
    return result;
  }

 private:
  const google::protobuf::DescriptorPool* const pool_;
  const FieldFilter filter_;
  const std::unique_ptr<TypeResolver> all_;
};

}  // namespace

std::optional<std::string> ProtoToJson(const Message& message, FieldFilter filter,
                                       size_t bytes_max) {
  google::protobuf::util::JsonPrintOptions options;
#if GOOGLE_PROTOBUF_VERSION < 5026000
  options.always_print_primitive_fields = true;
#else
  options.always_print_fields_with_no_presence = true;
#endif
  options.preserve_proto_field_names = true;
  const Descriptor& type = *message.GetDescriptor();
  FilteredTypes types(type.file()->pool(), filter);
  std::string json;
  const auto result = google::protobuf::util::BinaryToJsonString(
      &types, absl::StrCat(kTypeHost, "/", type.full_name()), message.SerializeAsString(), &json,
      options);
  if (!result.ok() || json.size() > bytes_max) return std::nullopt;
  return json;
}

std::string QuoteForJson(absl::string_view text) {
  google::protobuf::StringValue valid;
  valid.set_value(std::string(text));
  RepairUtf8(valid.mutable_value()->data(), text.size());
  std::string json;
  return google::protobuf::util::MessageToJsonString(valid, &json).ok() ? json : "\"\"";
}

bool ParseRepairingText(std::string encoded, Message* message) {
  RepairEncoded(*message->GetDescriptor(), encoded.data(), static_cast<int>(encoded.size()), 0);
  return message->ParseFromString(encoded);
}

}  // namespace rasputin::api
