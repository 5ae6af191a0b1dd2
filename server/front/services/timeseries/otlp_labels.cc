// See otlp_labels.h.

#include "server/front/services/timeseries/otlp_labels.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <map>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/strings/string_view.h"
#include "api/wire/field_head.h"
#include "api/wire/flat_fields.h"
#include "otlp/otlp.pb.h"

namespace rasputin::server {
namespace {

namespace otlp = ::opentelemetry::proto::collector::metrics::v1;

// These say who sends, and where. Others, such as a command line, are long or change at each start.
constexpr const char* kDefaultAttributes[] = {
    "service.name",    "service.namespace",      "service.instance.id",         "host.name",
    "service.version", "deployment.environment", "deployment.environment.name", "container.name",
    "k8s.*.name",      "cloud.region",           "cloud.availability_zone"};

bool FitsAttributePattern(absl::string_view name, absl::string_view pattern) {
  const size_t star = pattern.find('*');
  if (star == absl::string_view::npos) return name == pattern;
  return name.size() + 1 >= pattern.size() && absl::StartsWith(name, pattern.substr(0, star)) &&
         absl::EndsWith(name, pattern.substr(star + 1));
}

std::string AttributeText(const otlp::AnyValue& value) {
  switch (value.value_case()) {
    case otlp::AnyValue::kBoolValue:
      return value.bool_value() ? "true" : "false";
    case otlp::AnyValue::kIntValue:
      return absl::StrCat(value.int_value());
    case otlp::AnyValue::kDoubleValue:
      return absl::StrFormat("%.15g", value.double_value());
    case otlp::AnyValue::kBytesValue:
      return absl::BytesToHexString(value.bytes_value());
    case otlp::AnyValue::kArrayValue:
      return absl::StrJoin(
          value.array_value().values(), ",",
          [](std::string* out, const otlp::AnyValue& one) { *out += AttributeText(one); });
    case otlp::AnyValue::kKvlistValue:
      return absl::StrJoin(value.kvlist_value().values(), ",",
                           [](std::string* out, const otlp::KeyValue& one) {
                             absl::StrAppend(out, one.key(), "=", AttributeText(one.value()));
                           });
    default:
      return value.string_value();
  }
}

std::string QuotedAttribute(absl::string_view text) {
  std::string quoted = "\"";
  for (const char sign : text) {
    if (const size_t place = absl::string_view("\"\\\n\r\t").find(sign);
        place != absl::string_view::npos) {
      quoted += {'\\', "\"\\nrt"[place]};
    } else if (static_cast<uint8_t>(sign) < ' ') {
      absl::StrAppendFormat(&quoted, "\\u%04x", sign);
    } else {
      quoted += sign;
    }
  }
  return quoted + '"';
}

// Only the texts within a list or a map are quoted.
std::string AttributeJson(const otlp::AnyValue& value, bool is_inner) {
  std::string json;
  if (value.has_array_value()) {
    for (const otlp::AnyValue& one : value.array_value().values())
      absl::StrAppend(&json, json.empty() ? "" : ",", AttributeJson(one, true));
    return absl::StrCat("[", json, "]");
  }
  if (value.has_kvlist_value()) {
    std::map<std::string, std::string> members;
    for (const otlp::KeyValue& one : value.kvlist_value().values())
      members[QuotedAttribute(one.key())] = AttributeJson(one.value(), true);
    return absl::StrCat("{", absl::StrJoin(members, ",", absl::PairFormatter(":")), "}");
  }
  if (value.value_case() == otlp::AnyValue::VALUE_NOT_SET) return is_inner ? "null" : "";
  const bool is_bytes = value.value_case() == otlp::AnyValue::kBytesValue;
  json = is_bytes ? absl::Base64Escape(value.bytes_value()) : AttributeText(value);
  const bool is_text = is_bytes || value.value_case() == otlp::AnyValue::kStringValue;
  return is_inner && is_text ? QuotedAttribute(json) : json;
}

}  // namespace

bool HasEarlierName(const api::LabelViews::value_type& a, const api::LabelViews::value_type& b) {
  return a.first < b.first;
}

void SortByName(api::LabelViews* labels) {
  if (!std::is_sorted(labels->begin(), labels->end(), HasEarlierName))
    std::stable_sort(labels->begin(), labels->end(), HasEarlierName);
}

uint64_t MixIntoHash(uint64_t hash, uint64_t number) {
  hash = (hash ^ number) * 0x9e3779b97f4a7c15;
  hash = (hash ^ hash >> 32) * 0xd6e8feb86659fd93;
  return hash ^ hash >> 32;
}

uint64_t MixIntoHash(uint64_t hash, absl::string_view bytes) {
  hash = MixIntoHash(hash, bytes.size() + 1);
  const char* at = bytes.data();
  const char* const end = at + bytes.size();
  uint64_t word = 0;
  while (end - at >= 8) {
    at = api::DecodeFixed(at, end, 8, &word);
    hash = MixIntoHash(hash, word);
  }
  api::DecodeFixed(at, end, static_cast<int>(end - at), &word);
  return MixIntoHash(hash, word);
}

ResourceChoice::ResourceChoice(const type::v1::CollectionOptions& options) {
  const auto& given = options.resource_attributes();
  for (const std::string& pattern : given) {
    if (pattern != "default" && pattern != "none") patterns_.push_back(pattern);
  }
  if (!given.empty() && std::find(given.begin(), given.end(), "default") == given.end()) return;
  patterns_.insert(patterns_.end(), std::begin(kDefaultAttributes), std::end(kDefaultAttributes));
}

bool ResourceChoice::Has(absl::string_view name) const {
  if (name == kCountFirstTotals) return false;
  return std::any_of(patterns_.begin(), patterns_.end(), [name](const std::string& pattern) {
    return FitsAttributePattern(name, pattern);
  });
}

void OtlpAttributes::Clear() {
  labels_.clear();
  texts_.clear();
  hash_ = request_hash_ = 0;
}

bool OtlpAttributes::Add(absl::string_view key_value) {
  absl::string_view key;
  absl::string_view value;
  api::FlatFields fields(key_value);
  while (fields.Next()) {
    if (fields.tag() == api::BytesTag(otlp::KeyValue::kKeyFieldNumber)) key = fields.bytes();
    if (fields.tag() == api::BytesTag(otlp::KeyValue::kValueFieldNumber)) value = fields.bytes();
  }
  if (!fields.ok()) return false;
  const uint64_t hash = MixIntoHash(MixIntoHash(0, key), value);
  hash_ += hash;
  if (key == kCountFirstTotals) request_hash_ += hash;
  api::FlatFields first(value);
  if (first.Next() && first.tag() == api::BytesTag(otlp::AnyValue::kStringValueFieldNumber) &&
      first.encoded().size() == value.size()) {
    labels_.emplace_back(key, first.bytes());
    return true;
  }
  otlp::AnyValue parsed;
  if (!parsed.ParseFromArray(value.data(), static_cast<int>(value.size()))) return false;
  texts_.push_back(form_ == Texts::kJson ? AttributeJson(parsed, false) : AttributeText(parsed));
  labels_.emplace_back(key, texts_.back());
  return true;
}

absl::Status OtlpAttributes::Read(absl::string_view message, uint32_t field) {
  Clear();
  if (message.size() > kOtlpPartBytesMax) return MalformedOtlpPart();
  api::FlatFields fields(message);
  while (fields.Next()) {
    if (fields.tag() == api::BytesTag(field) && !Add(fields.bytes())) return MalformedOtlpPart();
  }
  return fields.ok() ? absl::OkStatus() : MalformedOtlpPart();
}

absl::Status MalformedOtlpPart() {
  return absl::InvalidArgumentError(
      "a point or its resource is malformed or exceeds 256 KiB: use short attributes in UTF-8");
}

}  // namespace rasputin::server
