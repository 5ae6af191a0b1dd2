// Defines the values that all parts of the C++ interface pass around, and their C forms.
//
// A Cancellation is thread-safe. The others are plain values.

#ifndef RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_VALUES_HPP_
#define RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_VALUES_HPP_

#include <chrono>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client.h"
#include "errors.hpp"

namespace rasputin {

// Takes any duration of std::chrono, and rounds it up to milliseconds [L-7]. In options, zero means
// the default. Calls refuse a negative one.
class Duration {
 public:
  Duration() = default;
  template <typename Count, typename Unit>
  Duration(std::chrono::duration<Count, Unit> time) {
    const double exact = std::chrono::duration<double, std::milli>(time).count();
    if (exact >= 0) {
      ms_ = exact < 1e18 ? static_cast<std::int64_t>(std::ceil(exact)) : RASPUTIN_FOREVER;
    } else {
      ms_ = -1;
    }
  }

  // Returns the number of milliseconds.
  std::int64_t ms() const { return ms_; }

 private:
  std::int64_t ms_ = 0;
};

// A wait of this length has no end.
inline constexpr std::chrono::milliseconds kForever = std::chrono::milliseconds::max();

// The time of records and cells. The cluster keeps whole milliseconds.
using Time = std::chrono::system_clock::time_point;

// Ends calls from another thread. Its copies are the same cancellation.
class Cancellation {
 public:
  // Ends all present and later calls and ranges that were given the cancellation.
  void Cancel() const { rasputin_cancel(handle_.get()); }
  // Lends the handle of the C interface.
  rasputin_cancellation* native_handle() const { return handle_.get(); }

 private:
  std::shared_ptr<rasputin_cancellation> handle_{rasputin_cancellation_new(),
                                                 rasputin_cancellation_free};
};

// What every call takes, mostly as the field `call` of its options.
struct CallOptions {
  Duration timeout{};
  std::optional<Cancellation> cancellation{};
};

// The keys that begin with `prefix` and lie from `start` to before `end`. An empty field sets no
// bound.
struct Interval {
  std::string prefix{};
  std::string start{};
  std::string end{};
};

// Returns the keys that begin with `prefix`.
inline Interval Prefix(std::string_view prefix) { return {std::string(prefix)}; }
// Returns the keys from `start` to before `end`.
inline Interval Between(std::string_view start, std::string_view end) {
  return {"", std::string(start), std::string(end)};
}

// A condition on a key or an object. The four functions below make one.
struct Condition {
  rasputin_condition_kind kind = RASPUTIN_ALWAYS;
  std::string value{};
  std::uint64_t version = 0;
};

// The key exists and holds exactly this value.
inline Condition IfValue(std::string_view value) { return {RASPUTIN_IF_VALUE, std::string(value)}; }
// The key exists and has this version. Calls refuse 0.
inline Condition IfVersion(std::uint64_t version) { return {RASPUTIN_IF_VERSION, "", version}; }
// The key does not exist.
inline Condition IfAbsent() { return {RASPUTIN_IF_ABSENT}; }
// The key exists.
inline Condition IfPresent() { return {RASPUTIN_IF_PRESENT}; }

// The results of ToC refer to their arguments, and those of From are copies.
namespace detail {

using ClientHandle = std::shared_ptr<rasputin_client>;

template <typename T>
using Owned = std::unique_ptr<T, void (*)(T*)>;

inline rasputin_bytes Bytes(std::string_view bytes) { return {bytes.data(), bytes.size()}; }

// A name that ended at its first zero byte would be that of something else.
inline const char* Text(const std::string& name) {
  return name.find('\0') == std::string::npos ? name.c_str() : "(a name with a zero byte)";
}

// A key with a zero byte would be cut short, so it becomes one that all calls refuse.
inline const char* IdempotencyKey(const std::optional<std::string>& key) {
  if (!key) return nullptr;
  return key->find('\0') == std::string::npos ? key->c_str() : "";
}

inline rasputin_bytes ToC(const std::string& bytes) { return Bytes(bytes); }

template <typename Name>
rasputin_pair ToC(const std::pair<Name, std::string>& pair) {
  return {Bytes(pair.first), Bytes(pair.second)};
}

inline rasputin_optional ToC(std::optional<std::uint64_t> number) {
  return {number.value_or(0), number.has_value()};
}

inline std::int64_t ToC(Time time) {
  return std::chrono::floor<std::chrono::milliseconds>(time.time_since_epoch()).count();
}

inline rasputin_call_options ToC(const CallOptions& call) {
  return {call.timeout.ms(), call.cancellation ? call.cancellation->native_handle() : nullptr, {}};
}

inline rasputin_interval ToC(const Interval& keys) {
  const auto bound = [](const std::string& key) {
    return key.empty() ? rasputin_bytes{} : Bytes(key);
  };
  return {bound(keys.prefix), bound(keys.start), bound(keys.end)};
}

inline rasputin_condition ToC(const Condition& condition) {
  return {condition.kind, Bytes(condition.value), condition.version};
}

// Converts each item with `convert`, which may name a function that has overloads.
template <typename C, typename Items>
std::vector<C> AllToC(const Items& items, C (*convert)(const typename Items::value_type&) = ToC) {
  std::vector<C> all;
  all.reserve(items.size());
  for (const auto& item : items) all.push_back(convert(item));
  return all;
}

inline std::string From(const rasputin_bytes& bytes) {
  return std::string(std::string_view(bytes.data, bytes.size));
}

inline std::optional<std::string> IfAvailable(const rasputin_bytes& bytes) {
  return bytes.data == nullptr ? std::nullopt : std::optional(From(bytes));
}

inline Time TimeOf(std::int64_t ms) { return Time(std::chrono::milliseconds(ms)); }

template <typename Pairs>
Pairs PairsFrom(const rasputin_pair* pairs, std::size_t count) {
  Pairs all;
  for (std::size_t i = 0; i < count; ++i) {
    all.insert(all.end(), {From(pairs[i].name), From(pairs[i].value)});
  }
  return all;
}

template <typename T, typename C>
std::vector<T> AllFrom(const C* items, std::size_t count, T (*convert)(const C&)) {
  std::vector<T> all;
  all.reserve(count);
  for (std::size_t i = 0; i < count; ++i) all.push_back(convert(items[i]));
  return all;
}

// Takes over an error, or the result that the same call has written to `made`.
template <typename T, typename C>
Result<T> Take(rasputin_error* error, C* const* made, void (*release)(C*), T (*convert)(const C&)) {
  if (error != nullptr) return Check(error).error();
  const Owned<C> owned(*made, release);
  return convert(*owned);
}

// Takes over an error, or copies the number that the same call has written.
inline Result<std::uint64_t> Take(rasputin_error* error, const std::uint64_t* number) {
  if (error != nullptr) return Check(error).error();
  return *number;
}

}  // namespace detail

}  // namespace rasputin

#endif  // RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_VALUES_HPP_
