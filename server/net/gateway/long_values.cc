// Implements long_values.h. A stand-in is the index of its value, with spaces behind it.

#include "server/net/gateway/long_values.h"

#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "google/protobuf/descriptor.h"

namespace rasputin::server {
namespace {

constexpr size_t kStandInBytes = LongValues::kStandInCharacters / 4 * 3;

// Returns nothing if more than kRestBytesMax lie outside of them.
std::vector<absl::string_view> FindLongStrings(absl::string_view json) {
  std::vector<absl::string_view> strings;
  size_t long_bytes = 0;
  for (size_t at = 0; at - long_bytes <= LongValues::kRestBytesMax;) {
    if (at == json.size()) return strings;
    const size_t opens = json.find('"', at);
    const size_t closes = opens == json.npos ? opens : json.find('"', opens + 1);
    at = closes == json.npos ? json.size() : closes + 1;
    if (closes == json.npos || closes - opens <= LongValues::kStandInCharacters) continue;
    strings.push_back(json.substr(opens + 1, closes - opens - 1));
    long_bytes += strings.back().size();
  }
  return {};
}

// Abseil skips white space, which JSON may forbid. The size shows whether it has.
bool DecodePlainBase64(absl::string_view text, std::string* bytes) {
  const size_t digits = absl::StripSuffix(absl::StripSuffix(text, "="), "=").size();
  return absl::Base64Unescape(text, bytes) && digits == (4 * bytes->size() + 2) / 3;
}

}  // namespace

std::optional<std::string> LongValues::TakeFrom(absl::string_view json) {
  if (json.size() < kStandInCharacters || json.find('\\') != json.npos) return std::nullopt;
  std::string shortened;
  size_t at = 0;
  for (const absl::string_view text : FindLongStrings(json)) {
    std::string stand_in = absl::StrCat(values_.size());
    stand_in.resize(kStandInBytes, ' ');
    if (!DecodePlainBase64(text, &values_.emplace_back())) return std::nullopt;
    const auto begins = static_cast<size_t>(text.data() - json.data());
    absl::StrAppend(&shortened, json.substr(at, begins - at), absl::Base64Escape(stand_in));
    at = begins + text.size();
  }
  if (values_.empty()) return std::nullopt;
  absl::StrAppend(&shortened, json.substr(at));
  return shortened;
}

bool LongValues::PutInto(google::protobuf::Message* message) {
  return Replace(message) == values_.size();
}

size_t LongValues::Replace(google::protobuf::Message* message) {
  using google::protobuf::FieldDescriptor;
  const google::protobuf::Reflection& reflection = *message->GetReflection();
  std::vector<const FieldDescriptor*> fields;
  reflection.ListFields(*message, &fields);
  size_t count = 0;
  for (const FieldDescriptor* field : fields) {
    if (field->type() == FieldDescriptor::TYPE_MESSAGE && field->is_repeated()) {
      for (int i = 0; i < reflection.FieldSize(*message, field); ++i) {
        count += Replace(reflection.MutableRepeatedMessage(message, field, i));
      }
    } else if (field->type() == FieldDescriptor::TYPE_MESSAGE) {
      count += Replace(reflection.MutableMessage(message, field));
    } else if (field->type() == FieldDescriptor::TYPE_BYTES && !field->is_repeated()) {
      const std::string bytes = reflection.GetString(*message, field);
      size_t index = 0;
      if (bytes.size() == kStandInBytes && absl::SimpleAtoi(bytes, &index)) {
        reflection.SetString(message, field, std::move(values_.at(index)));
        ++count;
      }
    }
  }
  return count;
}

}  // namespace rasputin::server
