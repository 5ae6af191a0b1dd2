// See messages.h.

#include "tests/clients/cpp/messages.h"

#include <glog/logging.h>

#include <string>

#include "absl/strings/escaping.h"
#include "absl/strings/strip.h"
#include "client/log.h"
#include "client/prefix.h"
#include "client/status.h"
#include "google/protobuf/descriptor.h"
#include "google/protobuf/reflection.h"

namespace rasputin::tests {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;

// Returns the protocol's name of a field.
std::string NameOf(const FieldDescriptor* field) {
  if (field->name() == "lease_id") return "lease";
  if (field->name() == "staleness_max_ms") return "staleness_ms";
  return field->name() == "page_rows_max" ? "page_size" : std::string(field->name());
}

uint64_t NumberOf(const Json& value) {
  return value.is_string() ? std::stoull(value.get<std::string>()) : value.get<uint64_t>();
}

std::string BytesOf(const Json& value) {
  std::string bytes;
  CHECK(absl::Base64Unescape(value.get_ref<const std::string&>(), &bytes));
  return bytes;
}

// Sets a field, or adds to a repeated one.
void Put(const Json& value, const FieldDescriptor* field, Message* message) {
  using Reflection = google::protobuf::Reflection;
  const Reflection* const access = message->GetReflection();
  // The type chooses among the overloads of newer versions.
  const decltype(&Reflection::AddString) set_string = &Reflection::SetString;
  const auto put = [&](auto set, auto add, auto converted) {
    (access->*(field->is_repeated() ? add : set))(message, field, converted);
  };
  switch (field->type()) {
    case FieldDescriptor::TYPE_BOOL:
      return put(&Reflection::SetBool, &Reflection::AddBool, value.get<bool>());
    case FieldDescriptor::TYPE_UINT32:
      return put(&Reflection::SetUInt32, &Reflection::AddUInt32, value.get<uint32_t>());
    case FieldDescriptor::TYPE_UINT64:
      return put(&Reflection::SetUInt64, &Reflection::AddUInt64, NumberOf(value));
    case FieldDescriptor::TYPE_SINT32:
      return put(&Reflection::SetInt32, &Reflection::AddInt32, value.get<int32_t>());
    case FieldDescriptor::TYPE_INT64:
      return put(&Reflection::SetInt64, &Reflection::AddInt64, value.get<int64_t>());
    case FieldDescriptor::TYPE_ENUM:
      return put(&Reflection::SetEnum, &Reflection::AddEnum,
                 field->enum_type()->FindValueByName(value.get<std::string>()));
    case FieldDescriptor::TYPE_DOUBLE:
      return put(&Reflection::SetDouble, &Reflection::AddDouble, value.get<double>());
    case FieldDescriptor::TYPE_STRING:
      return put(set_string, &Reflection::AddString, value.get<std::string>());
    case FieldDescriptor::TYPE_BYTES:
      return put(set_string, &Reflection::AddString, BytesOf(value));
    default:
      if (!field->is_repeated()) return Fill(value, access->MutableMessage(message, field));
      // A header is a pair.
      return Fill(value.is_array() ? Json{{"name", value[0]}, {"value", value[1]}} : value,
                  access->AddMessage(message, field));
  }
}

template <typename Value>
Json ListOf(const Message& message, const FieldDescriptor* field) {
  Json list = Json::array();
  for (const Value& value : message.GetReflection()->GetRepeatedFieldRef<Value>(message, field)) {
    list.push_back(value);
  }
  return list;
}

Json MapOf(const Message& message, const FieldDescriptor* field) {
  Json map = Json::object();
  for (int i = 0; i < message.GetReflection()->FieldSize(message, field); ++i) {
    const Json entry =
        Pick(message.GetReflection()->GetRepeatedMessage(message, field, i), {"key", "value"});
    map[entry["key"].get<std::string>()] = entry["value"];
  }
  return map;
}

Json ValueOf(const Message& message, const FieldDescriptor* field) {
  const google::protobuf::Reflection* const access = message.GetReflection();
  const bool list = field->is_repeated();
  switch (field->type()) {
    case FieldDescriptor::TYPE_BOOL:
      return access->GetBool(message, field);
    case FieldDescriptor::TYPE_UINT32:
      return list ? ListOf<uint32_t>(message, field) : Json(access->GetUInt32(message, field));
    case FieldDescriptor::TYPE_UINT64:
      return access->GetUInt64(message, field);
    case FieldDescriptor::TYPE_DOUBLE:
      return list ? ListOf<double>(message, field) : Json(access->GetDouble(message, field));
    case FieldDescriptor::TYPE_STRING:
      return list ? ListOf<std::string>(message, field) : Json(access->GetString(message, field));
    case FieldDescriptor::TYPE_BYTES:
      return Encoded(access->GetString(message, field));
    default:
      return MapOf(message, field);
  }
}

}  // namespace

bool Has(const Json& command, const std::string& name) {
  const auto found = command.find(name);
  return found != command.end() && !found->is_null() && !(found->is_boolean() && *found == false);
}

uint64_t NumberIn(const Json& command, const std::string& name) {
  return Has(command, name) ? NumberOf(command[name]) : 0;
}

std::string BytesIn(const Json& command, const std::string& name) {
  return Has(command, name) ? BytesOf(command[name]) : "";
}

const Json& ListIn(const Json& command, const char* name) {
  static const Json* const none = new Json(Json::value_t::array);
  return Has(command, name) ? command[name] : *none;
}

void Fill(const Json& command, Message* message) {
  for (int i = 0; i < message->GetDescriptor()->field_count(); ++i) {
    const FieldDescriptor* const field = message->GetDescriptor()->field(i);
    if (field->name() == "consistency" && Has(command, "read_index"))
      Put("CONSISTENCY_READ_INDEX", field, message);
    if (field->name() == "durability" && Has(command, "quorum"))
      Put("DURABILITY_QUORUM", field, message);
    if (command.contains(NameOf(field))) message->GetReflection()->ClearField(message, field);
    if (!Has(command, NameOf(field))) continue;
    const Json& value = command[NameOf(field)];
    if (!field->is_repeated()) {
      Put(value, field, message);
      continue;
    }
    for (const auto& item : value.items()) {
      Put(field->is_map() ? Json{{"key", item.key()}, {"value", item.value()}} : item.value(),
          field, message);
    }
  }
}

void FillInterval(const Json& command, Message* message) {
  Fill(command, message);
  if (!Has(command, "prefix")) return;
  const Json end = Encoded(client::EndOfPrefix(BytesIn(command, "prefix")));
  Fill({{"start", command["prefix"]}, {"end", end}}, message);
}

Json Encoded(absl::string_view bytes) { return absl::Base64Escape(bytes); }

Json Pick(const Message& message, FieldNames names) {
  Json fields = Json::object();
  for (const char* name : names) {
    const FieldDescriptor* const field = message.GetDescriptor()->FindFieldByName(name);
    CHECK(field != nullptr) << name;
    fields[NameOf(field)] = ValueOf(message, field);
  }
  return fields;
}

absl::StatusOr<Json> NoResult(const absl::Status& status) {
  if (!status.ok()) return status;
  return Json();
}

Json ErrorJson(const absl::Status& error, bool writes) {
  const v1::ErrorReason reason = client::ReasonOf(error);
  const std::string name(absl::StripPrefix(v1::ErrorReason_Name(reason), "ERROR_REASON_"));
  Json conflict;
  if (const auto named = client::ConflictKeyOf(error)) {
    conflict = {{"collection", named->collection()},
                {"key", absl::Base64Escape(named->key())},
                {"end", named->is_interval() ? Json(absl::Base64Escape(named->end())) : Json()}};
  }
  return {{"code", absl::StatusCodeToString(error.code())},
          {"reason", reason == v1::ERROR_REASON_UNSPECIFIED || name.empty() ? Json() : Json(name)},
          {"message", std::string(error.message())},
          {"outcome_unknown", writes && client::OutcomeIsUnknown(error)},
          {"oldest_version", client::OldestVersionOf(error)},
          {"oldest_offset", client::OldestOffsetOf(error)},
          {"end_offset", client::EndOffsetOf(error)},
          {"conflict", conflict}};
}

Json AnswerOf(const absl::StatusOr<Json>& result, bool writes) {
  if (result.ok()) return {{"ok", *result}};
  return {{"error", ErrorJson(result.status(), writes)}};
}

}  // namespace rasputin::tests
