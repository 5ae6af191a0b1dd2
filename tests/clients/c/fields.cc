// See fields.h.

#include "tests/clients/c/fields.h"

#include <openssl/evp.h>

#include <utility>

namespace rasputin::tests {

std::string Decode(const Json& base64) {
  const auto& text = base64.get_ref<const std::string&>();
  std::string bytes(text.size() / 4 * 3, '\0');
  EVP_DecodeBlock(reinterpret_cast<unsigned char*>(bytes.data()),
                  reinterpret_cast<const unsigned char*>(text.data()),
                  static_cast<int>(text.size()));
  const size_t padding = text.size() - (text.find_last_not_of('=') + 1);
  return bytes.erase(bytes.size() - padding);
}

Json Encode(const std::optional<std::string>& bytes) {
  if (!bytes) return nullptr;
  std::string text((bytes->size() + 2) / 3 * 4, '\0');
  EVP_EncodeBlock(reinterpret_cast<unsigned char*>(text.data()),
                  reinterpret_cast<const unsigned char*>(bytes->data()),
                  static_cast<int>(bytes->size()));
  return text;
}

Fields::Fields(Json json, CallOptions call) : json_(std::move(json)), call_(std::move(call)) {
  call_.timeout = Milliseconds("timeout_ms");
}

const Json& Fields::Get(const char* name) const {
  static const Json* const missing = new Json;
  const auto found = json_.find(name);
  return found == json_.end() ? *missing : *found;
}

std::string Fields::Text(const char* name) const {
  return Has(name) ? Get(name).get<std::string>() : "";
}

std::optional<std::uint64_t> Fields::IfGiven(const char* name) const {
  if (!Has(name)) return std::nullopt;
  return Get(name).is_string() ? std::stoull(Text(name)) : Get(name).get<std::uint64_t>();
}

Duration Fields::Milliseconds(const char* name) const {
  return std::chrono::duration<double, std::milli>(Has(name) ? Get(name).get<double>() : 0);
}

std::vector<Fields> Fields::List(const char* name) const {
  return std::vector<Fields>(Get(name).begin(), Get(name).end());
}

Condition Fields::expected() const {
  if (Has("expected_value")) return IfValue(Bytes("expected_value"));
  if (Has("expected_version")) return IfVersion(Number("expected_version"));
  return Flag("expected_absent") ? IfAbsent() : Condition();
}

Position Fields::position() const {
  return {Text("group"), partition(), Number("next_offset"), Number("claim"),
          IfGiven("expected_offset")};
}

Json Ok(Json result) { return Json::object({{"ok", std::move(result)}}); }

Json Failure(const Error& error) {
  const Json reason = error.reason == Reason::kNone ? Json() : Json(Name(error.reason));
  Json conflict;
  if (const auto& named = error.conflict) {
    conflict = {{"collection", named->collection},
                {"key", Encode(named->key)},
                {"end", named->is_interval ? Encode(named->end) : Json()}};
  }
  return {{"error",
           {{"code", Name(error.code)},
            {"reason", reason},
            {"message", error.message},
            {"outcome_unknown", error.outcome_unknown},
            {"cancelled", error.cancelled},
            {"oldest_version", error.oldest_version},
            {"oldest_offset", error.oldest_offset},
            {"end_offset", error.end_offset},
            {"conflict", conflict}}}};
}

Json Answer(const Status& status) { return status ? Ok(nullptr) : Failure(status.error()); }

std::int64_t MsOf(Time time) {
  return std::chrono::floor<std::chrono::milliseconds>(time.time_since_epoch()).count();
}

}  // namespace rasputin::tests
