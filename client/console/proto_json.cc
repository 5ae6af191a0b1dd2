// Implements proto_json.h by reflection.

#include "client/console/proto_json.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstdint>
#include <cstdlib>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/strip.h"
#include "api/text/utf8.h"
#include "google/protobuf/descriptor.h"
#include "google/protobuf/io/coded_stream.h"
#include "google/protobuf/wire_format_lite.h"

namespace rasputin::client {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using google::protobuf::Reflection;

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

class JsonWriter {
 public:
  JsonWriter(FieldFilter filter, size_t bytes_max) : filter_(filter), bytes_max_(bytes_max) {}

  std::optional<std::string> Write(const Message& message) && {
    WriteMessage(message);
    if (out_.size() > bytes_max_) return std::nullopt;
    return std::move(out_);
  }

 private:
  static constexpr int kSingular = -1;

  void WriteMessage(const Message& message);
  void WriteDuration(const Message& duration);
  void WriteRepeated(const Message& message, const FieldDescriptor* field);
  void WriteMapEntry(const Message& entry);
  // `index` is kSingular unless the field is repeated.
  void WriteValue(const Message& message, const FieldDescriptor* field, int index);
  void WriteEnum(const FieldDescriptor* field, int number);
  void WriteString(const FieldDescriptor* field, const std::string& value);

  template <typename Number>
  void WriteNumber(Number number) {
    char digits[32];
    out_.append(digits, std::to_chars(digits, digits + sizeof(digits), number).ptr - digits);
  }

  // JavaScript's numbers cannot hold all 64 bits.
  template <typename Number>
  void WriteLong(Number number) {
    out_ += '"';
    WriteNumber(number);
    out_ += '"';
  }

  template <typename Real>
  void WriteReal(Real number) {
    if (std::isfinite(number)) return WriteNumber(number);
    out_ += std::isnan(number) ? "\"NaN\"" : number > 0 ? "\"Infinity\"" : "\"-Infinity\"";
  }

  const FieldFilter filter_;
  const size_t bytes_max_;
  std::string out_;
};

void JsonWriter::WriteMessage(const Message& message) {
  const Descriptor* type = message.GetDescriptor();
  if (type->well_known_type() == Descriptor::WELLKNOWNTYPE_DURATION) return WriteDuration(message);
  out_ += '{';
  const char* separator = "\"";
  for (int i = 0; i < type->field_count(); ++i) {
    const FieldDescriptor* field = type->field(i);
    if (filter_ != nullptr && !filter_(*field)) continue;
    if (field->has_presence() && !message.GetReflection()->HasField(message, field)) continue;
    absl::StrAppend(&out_, std::exchange(separator, ",\""), field->name(), "\":");
    if (field->is_repeated()) {
      WriteRepeated(message, field);
    } else {
      WriteValue(message, field, kSingular);
    }
  }
  out_ += '}';
}

void JsonWriter::WriteDuration(const Message& duration) {
  const Descriptor* type = duration.GetDescriptor();
  const int64_t seconds = duration.GetReflection()->GetInt64(duration, type->field(0));
  const int64_t nanos = duration.GetReflection()->GetInt32(duration, type->field(1));
  const std::string digits = absl::StrFormat(".%09d", std::abs(nanos));
  absl::string_view fraction = digits;
  while (absl::ConsumeSuffix(&fraction, "000")) {
  }
  absl::StrAppend(&out_, seconds == 0 && nanos < 0 ? "\"-" : "\"", seconds,
                  absl::StripSuffix(fraction, "."), "s\"");
}

void JsonWriter::WriteRepeated(const Message& message, const FieldDescriptor* field) {
  const Reflection* reflection = message.GetReflection();
  const bool is_map = field->is_map();
  const int size = reflection->FieldSize(message, field);
  out_ += is_map ? '{' : '[';
  for (int i = 0; i < size && out_.size() <= bytes_max_; ++i) {
    if (i > 0) out_ += ',';
    if (is_map) {
      WriteMapEntry(reflection->GetRepeatedMessage(message, field, i));
    } else {
      WriteValue(message, field, i);
    }
  }
  out_ += is_map ? '}' : ']';
}

void JsonWriter::WriteMapEntry(const Message& entry) {
  const size_t key_begins = out_.size();
  WriteValue(entry, entry.GetDescriptor()->map_key(), kSingular);
  if (out_[key_begins] != '"') out_.insert(key_begins, 1, '"').push_back('"');
  out_ += ':';
  WriteValue(entry, entry.GetDescriptor()->map_value(), kSingular);
}

void JsonWriter::WriteValue(const Message& message, const FieldDescriptor* field, int index) {
  const Reflection& from = *message.GetReflection();
  const auto get = [&](auto singular, auto repeated) {
    return index == kSingular ? (from.*singular)(message, field)
                              : (from.*repeated)(message, field, index);
  };
  switch (field->cpp_type()) {
    case FieldDescriptor::CPPTYPE_INT32:
      return WriteNumber(get(&Reflection::GetInt32, &Reflection::GetRepeatedInt32));
    case FieldDescriptor::CPPTYPE_UINT32:
      return WriteNumber(get(&Reflection::GetUInt32, &Reflection::GetRepeatedUInt32));
    case FieldDescriptor::CPPTYPE_INT64:
      return WriteLong(get(&Reflection::GetInt64, &Reflection::GetRepeatedInt64));
    case FieldDescriptor::CPPTYPE_UINT64:
      return WriteLong(get(&Reflection::GetUInt64, &Reflection::GetRepeatedUInt64));
    case FieldDescriptor::CPPTYPE_FLOAT:
      return WriteReal(get(&Reflection::GetFloat, &Reflection::GetRepeatedFloat));
    case FieldDescriptor::CPPTYPE_DOUBLE:
      return WriteReal(get(&Reflection::GetDouble, &Reflection::GetRepeatedDouble));
    case FieldDescriptor::CPPTYPE_BOOL:
      out_ += get(&Reflection::GetBool, &Reflection::GetRepeatedBool) ? "true" : "false";
      return;
    case FieldDescriptor::CPPTYPE_ENUM:
      return WriteEnum(field, get(&Reflection::GetEnumValue, &Reflection::GetRepeatedEnumValue));
    case FieldDescriptor::CPPTYPE_STRING:
      return WriteString(field, get(&Reflection::GetString, &Reflection::GetRepeatedString));
    case FieldDescriptor::CPPTYPE_MESSAGE:
      return WriteMessage(index == kSingular ? from.GetMessage(message, field)
                                             : from.GetRepeatedMessage(message, field, index));
  }
}

void JsonWriter::WriteEnum(const FieldDescriptor* field, int number) {
  const auto* value = field->enum_type()->FindValueByNumber(number);
  if (value == nullptr) return WriteNumber(number);
  absl::StrAppend(&out_, "\"", value->name(), "\"");
}

void JsonWriter::WriteString(const FieldDescriptor* field, const std::string& value) {
  if (field->type() == FieldDescriptor::TYPE_BYTES) {
    absl::StrAppend(&out_, "\"", absl::Base64Escape(value), "\"");
  } else {
    out_ += QuoteForJson(value);
  }
}

}  // namespace

std::optional<std::string> ProtoToJson(const Message& message, FieldFilter filter,
                                       size_t bytes_max) {
  return JsonWriter(filter, bytes_max).Write(message);
}

std::string QuoteForJson(absl::string_view text) {
  std::string valid(text);
  RepairUtf8(valid.data(), valid.size());
  std::string quoted = "\"";
  for (const char c : valid) {
    if (static_cast<unsigned char>(c) < ' ' || c == '<') {
      absl::StrAppendFormat(&quoted, "\\u%04x", static_cast<int>(c));
      continue;
    }
    if (c == '"' || c == '\\') quoted += '\\';
    quoted += c;
  }
  quoted += '"';
  return quoted;
}

bool ParseRepairingText(std::string encoded, Message* message) {
  RepairEncoded(*message->GetDescriptor(), encoded.data(), static_cast<int>(encoded.size()), 0);
  return message->ParseFromString(encoded);
}

}  // namespace rasputin::client
