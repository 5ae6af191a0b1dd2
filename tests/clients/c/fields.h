// Reads the fields of the driver's commands, and writes its answers. ../README.md defines both.
//
// The functions are pure.

#ifndef RASPUTIN_TESTS_CLIENTS_C_FIELDS_H_
#define RASPUTIN_TESTS_CLIENTS_C_FIELDS_H_

#include <chrono>
#include <cstdint>
#include <nlohmann/json.hpp>
#include <optional>
#include <rasputin.hpp>
#include <string>
#include <vector>

namespace rasputin::tests {

using Json = nlohmann::json;

std::string Decode(const Json& base64);
Json Encode(const std::optional<std::string>& bytes);

// One command, or a part of it. A missing field is empty, 0 or false.
class Fields {
 public:
  explicit Fields(Json json, CallOptions call = {});

  bool Has(const char* name) const { return !Get(name).is_null(); }
  const Json& Get(const char* name) const;
  std::string Text(const char* name) const;
  std::optional<std::string> TextIfGiven(const char* name) const {
    return Has(name) ? std::optional(Text(name)) : std::nullopt;
  }
  std::string Bytes(const char* name) const { return Decode(Text(name)); }
  bool Flag(const char* name) const { return Get(name) == true; }
  std::uint64_t Number(const char* name) const { return IfGiven(name).value_or(0); }
  std::optional<std::uint64_t> IfGiven(const char* name) const;
  Duration Milliseconds(const char* name) const;
  Time Instant(const char* name) const { return Time(std::chrono::milliseconds(Number(name))); }
  std::vector<Fields> List(const char* name) const;

  std::string op() const { return Text("op"); }
  std::string collection() const { return Text("collection"); }
  std::string key() const { return Bytes("key"); }
  std::uint32_t partition() const { return static_cast<std::uint32_t>(Number("partition")); }
  std::int64_t amount() const { return Get("amount").get<std::int64_t>(); }
  std::optional<std::string> idempotency_key() const { return TextIfGiven("idempotency_key"); }
  Interval interval() const { return {Bytes("prefix"), Bytes("start"), Bytes("end")}; }
  // Reads the fields that begin with `expected_`.
  Condition expected() const;
  Position position() const;
  const CallOptions& call() const { return call_; }

 private:
  Json json_;
  CallOptions call_;
};

Json Ok(Json result);
Json Failure(const Error& error);
Json Answer(const Status& status);
std::int64_t MsOf(Time time);

template <typename T, typename Show>
Json Answer(const Result<T>& result, const Show& show) {
  return result ? Ok(show(*result)) : Failure(result.error());
}

template <typename Items, typename Show>
Json ListOf(const Items& items, const Show& show) {
  Json list = Json::array();
  for (const auto& item : items) list.push_back(show(item));
  return list;
}

}  // namespace rasputin::tests

#endif  // RASPUTIN_TESTS_CLIENTS_C_FIELDS_H_
