// See access_line.h.

#include "server/telemetry/audit/access_line.h"

#include <cstddef>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "absl/time/time.h"
#include "google/protobuf/descriptor.h"
#include "google/protobuf/io/coded_stream.h"
#include "google/protobuf/wire_format_lite.h"

namespace rasputin::server {

namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::internal::WireFormatLite;

constexpr size_t kTextBytesMax = 128;  // No valid name is longer.
constexpr absl::string_view kTokenPrefix = "rsp_";
constexpr size_t kTokenIdBytes = 16;

// Replaces the bytes that no valid name has. A token that was pasted by mistake loses its secret.
std::string Clean(absl::string_view text) {
  std::string clean(text.substr(0, kTextBytesMax));
  const size_t token = absl::AsciiStrToLower(clean).find(std::string(kTokenPrefix));
  if (token != std::string::npos) {
    const size_t secret = token + kTokenPrefix.size() + kTokenIdBytes;
    if (secret < clean.size() && clean[secret] == '_') clean.resize(secret);
  }
  for (char& c : clean) {
    if (!absl::ascii_isprint(c) || c == '"' || c == '\\') c = '?';
  }
  return clean;
}

void AddText(const FieldDescriptor& field, absl::string_view text, AccessLine* line) {
  const auto is_name_of = [&field](const char* kind) {
    return field.name() == "name" && absl::StrContains(field.containing_type()->name(), kind);
  };
  const std::string quoted = absl::StrCat("\"", Clean(text), "\"");
  if (field.name() == "collection" || is_name_of("Collection")) {
    line->collection = Clean(text);
  } else if (field.name() == "user" || is_name_of("User")) {
    line->target["user"] = quoted;
  } else if (field.name() == "role" || is_name_of("Role")) {
    line->target["role"] = quoted;
  } else if (field.name() == "key_id") {
    line->target["key_id"] = quoted;
  } else if (field.name() == "id" && text.size() == kTokenIdBytes) {
    line->target["token"] = quoted;
  }
}

void AddNumber(const FieldDescriptor& field, uint64_t number, AccessLine* line) {
  if (field.type() == FieldDescriptor::TYPE_BOOL) {
    line->target[std::string(field.name())] = number != 0 ? "true" : "false";
  } else if (field.type() == FieldDescriptor::TYPE_ENUM) {
    const auto* value = field.enum_type()->FindValueByNumber(static_cast<int>(number));
    if (value != nullptr)
      line->target[std::string(field.name())] = absl::StrCat("\"", value->name(), "\"");
  } else if (absl::EndsWith(field.name(), "_id")) {
    line->target[std::string(field.name())] = absl::StrCat(number);
  }
}

// Reads the singular fields of a message, and with `descend` those of its direct parts. It builds
// no message, since a request may be large or malformed.
void AddFields(const google::protobuf::Descriptor& type, absl::string_view encoded, bool descend,
               AccessLine* line) {
  google::protobuf::io::CodedInputStream input(reinterpret_cast<const uint8_t*>(encoded.data()),
                                               static_cast<int>(encoded.size()));
  int singular = 0;
  while (const uint32_t tag = input.ReadTag()) {
    const FieldDescriptor* field = type.FindFieldByNumber(WireFormatLite::GetTagFieldNumber(tag));
    uint64_t number = 0;
    if (field == nullptr) return;  // The request was refused for that.
    if (WireFormatLite::GetTagWireType(tag) == WireFormatLite::WIRETYPE_VARINT) {
      if (!input.ReadVarint64(&number)) return;
      if (!field->is_repeated()) AddNumber(*field, number, line);
    } else if (WireFormatLite::GetTagWireType(tag) == WireFormatLite::WIRETYPE_LENGTH_DELIMITED) {
      if (!input.ReadVarint64(&number) || number > encoded.size()) return;
      const absl::string_view bytes = encoded.substr(input.CurrentPosition(), number);
      if (!input.Skip(static_cast<int>(number))) return;
      if (field->is_repeated()) continue;
      if (field->type() == FieldDescriptor::TYPE_STRING) AddText(*field, bytes, line);
      if (field->type() == FieldDescriptor::TYPE_MESSAGE && descend) {
        AddFields(*field->message_type(), bytes, /*descend=*/false, line);
      }
    } else if (!WireFormatLite::SkipField(&input, tag)) {
      return;
    }
    if (!field->is_repeated() && ++singular > type.field_count()) return;  // One came twice.
  }
}

std::string TimeText(int64_t wall_us) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", absl::FromUnixMicros(wall_us),
                          absl::UTCTimeZone());
}

}  // namespace

AccessLine LineOf(const AuditedCall& call, absl::StatusCode outcome) {
  AccessLine line;
  line.principal = Clean(call.principal);
  line.credential_id = Clean(call.credential_id);
  line.address = Clean(call.address);
  const std::string path = Clean(call.path);
  line.call = path.substr(path.rfind('.') + 1);
  line.collection = Clean(call.collection);
  line.outcome = outcome;
  return line;
}

void AddTarget(const std::string& path, const absl::Cord& request, const absl::Cord& response,
               AccessLine* line) {
  const auto* method = google::protobuf::DescriptorPool::generated_pool()->FindMethodByName(
      absl::StrReplaceAll(absl::StripPrefix(path, "/"), {{"/", "."}}));
  if (method == nullptr) return;
  AddFields(*method->input_type(), std::string(request), /*descend=*/true, line);
  if (method->name() == "CreateToken") {
    AddFields(*method->output_type(), std::string(response), /*descend=*/true, line);
  }
}

std::string FormatLine(int64_t wall_us, const AccessLine& line) {
  std::string target;
  for (const auto& [name, value] : line.target) {
    absl::StrAppend(&target, target.empty() ? "\"" : ",\"", name, "\":", value);
  }
  return absl::StrFormat(
      R"({"time":"%s","principal":"%s","credential_id":"%s","address":"%s","call":"%s",)"
      R"("collection":"%s","target":{%s},"outcome":"%s","count":%d})"
      "\n",
      TimeText(wall_us), line.principal, line.credential_id, line.address, line.call,
      line.collection, target, absl::StatusCodeToString(line.outcome), line.count);
}

std::string FormatLoss(int64_t wall_us, uint64_t lost_lines) {
  return absl::StrCat(R"({"time":")", TimeText(wall_us), R"(","lost_lines":)", lost_lines, "}\n");
}

}  // namespace rasputin::server
