// Checks and converts the arguments of one C function, and remembers the first that is wrong.
//
// For a wrong argument each method gives something harmless, so that a function can build its whole
// request before it asks for the verdict. Messages name arguments, never their bytes. Not
// thread-safe.

#ifndef RASPUTIN_CLIENT_C_SRC_ARGUMENTS_H_
#define RASPUTIN_CLIENT_C_SRC_ARGUMENTS_H_

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "client/c/include/rasputin.h"
#include "google/protobuf/map.h"
#include "rasputin/type/v1/request.pb.h"

namespace rasputin::client::c {

using Labels = google::protobuf::Map<std::string, std::string>;

class Arguments {
 public:
  // No request has room for longer lists.
  static constexpr size_t kItemsMax = 1 << 20;

  // Returns INVALID_ARGUMENT if an argument was wrong.
  const absl::Status& status() const { return status_; }

  void Require(bool holds, absl::string_view message) {
    if (!holds) Refuse(message);
  }
  void NotNull(const void* pointer, const char* name);
  // Requires a place for a result, and clears it.
  template <typename T>
  void Out(T* place, const char* name) {
    NotNull(place, name);
    Clear(place);
  }
  // Clears a place for a result, if there is one.
  template <typename T>
  static void Clear(T* place) {
    if (place != nullptr) *place = {};
  }

  // Returns the defaults for null. A program that sets a field of a later version is refused,
  // because the field might be a condition.
  template <typename T>
  const T& Options(const T* options) {
    static constexpr T kDefaults{};
    if (options == nullptr) return kDefaults;
    Require(
        std::all_of(std::begin(options->reserved), std::end(options->reserved),
                    [](uint64_t word) { return word == 0; }),
        "a field `reserved` is not zero; initialize the struct with {0}, or upgrade librasputin");
    return *options;
  }
  // Refuses the options of a call where those of a pipeline or a transaction apply.
  void NoCall(const rasputin_call_options& call);
  // Returns the kind of a condition, and refuses one whose other fields that kind would ignore.
  rasputin_condition_kind KindOf(const rasputin_condition& condition);

  template <typename T>
  absl::Span<const T> Items(const T* items, size_t count, const char* name,
                            size_t count_max = kItemsMax) {
    return Fits(items, count, count_max, name, "items") ? absl::MakeSpan(items, count)
                                                        : absl::Span<const T>();
  }

  // These four copy bytes, within the limits of [L-7].
  std::string Key(rasputin_bytes key, const char* name = "the key");
  std::string Value(rasputin_bytes value);
  std::string Bytes(rasputin_bytes bytes, const char* name);
  // A node cannot even parse a request whose text is not UTF-8.
  std::string Text(rasputin_bytes text, const char* name);
  // Returns "" for null.
  std::string Collection(const char* name);
  // Returns "" for null. An empty key is refused, because it would not protect the call.
  std::string IdempotencyKey(const char* key);
  // Returns "" for null. An empty text is refused, because it would silently count as none.
  std::string OptionalText(const char* text, const char* name);
  void CopyPairs(const rasputin_pair* pairs, size_t count, const char* name, Labels* copy);
  // Returns the start and the end. The end is empty if there is none.
  std::pair<std::string, std::string> Bounds(const rasputin_interval& keys);

  uint64_t NotNegative(int64_t number, const char* name);
  uint64_t NotZero(uint64_t number, const char* name);
  // Returns 0 for a missing number, and refuses one that is present and 0 [L-9].
  uint64_t IfPresent(rasputin_optional number, const char* name);
  // Returns `fallback` for 0.
  std::chrono::milliseconds Timeout(int64_t ms, const char* name,
                                    std::chrono::milliseconds fallback);
  // Returns when a wait ends that begins now.
  std::chrono::steady_clock::time_point EndOfWait(int64_t wait_ms);

 private:
  void Refuse(absl::string_view message);
  bool Fits(const void* data, size_t size, size_t size_max, const char* name, const char* unit);
  std::string Copy(rasputin_bytes bytes, size_t size_max, const char* name);

  absl::Status status_;
  size_t copied_bytes_ = 0;
};

// A number counts even if the program has forgotten `present`, because it may be a condition.
inline bool IsPresent(rasputin_optional number) { return number.present || number.value != 0; }

inline type::v1::Consistency ConsistencyOf(bool read_index) {
  return read_index ? type::v1::CONSISTENCY_READ_INDEX : type::v1::CONSISTENCY_UNSPECIFIED;
}

inline type::v1::Durability DurabilityOf(bool quorum) {
  return quorum ? type::v1::DURABILITY_QUORUM : type::v1::DURABILITY_UNSPECIFIED;
}

}  // namespace rasputin::client::c

#endif  // RASPUTIN_CLIENT_C_SRC_ARGUMENTS_H_
