// See arguments.h.

#include "client/c/src/arguments.h"

#include "absl/strings/str_cat.h"
#include "api/route/prefix.h"
#include "api/text/utf8.h"
#include "client/limits.h"
#include "client/status.h"

namespace rasputin::client::c {
namespace {

constexpr ClientLimits kLimits;
// Longer times would overflow the clocks, or the timeout in a message of a pipeline.
constexpr std::chrono::milliseconds kTimeoutMax = std::chrono::hours(24 * 30);
constexpr std::chrono::milliseconds kWaitMax = std::chrono::hours(24 * 365 * 100);

}  // namespace

void Arguments::Refuse(absl::string_view message) {
  if (status_.ok()) status_ = InvalidRequestError(std::string(message));
}

void Arguments::NotNull(const void* pointer, const char* name) {
  if (pointer == nullptr) Refuse(absl::StrCat(name, " must not be null"));
}

void Arguments::NoCall(const rasputin_call_options& call) {
  Require(Options(&call).timeout_ms == 0 && call.cancellation == nullptr,
          "give a timeout or a cancellation to the pipeline or the transaction, not to its parts");
}

rasputin_condition_kind Arguments::KindOf(const rasputin_condition& condition) {
  Require((condition.version == 0 || condition.kind == RASPUTIN_IF_VERSION) &&
              (condition.value.size == 0 || condition.kind == RASPUTIN_IF_VALUE),
          "a condition has a version or a value, but not the kind that compares it");
  return condition.kind;
}

bool Arguments::Fits(const void* data, size_t size, size_t size_max, const char* name,
                     const char* unit) {
  if (size > size_max) {
    Refuse(absl::StrCat(name, " has ", size, " ", unit, ", and the limit is ", size_max));
  } else if (size != 0 && data == nullptr) {
    Refuse(absl::StrCat(name, " is null, but should have ", size, " ", unit));
  }
  // The client judges the encoded request, in which an item has at least one byte. This only stops
  // copying what is far too large.
  copied_bytes_ += status_.ok() ? size : 0;
  if (copied_bytes_ > 2 * kLimits.request_bytes_max) {
    Refuse(absl::StrCat("the request has at least ", copied_bytes_, " bytes, and the limit is ",
                        kLimits.request_bytes_max));
  }
  return status_.ok() && size != 0;
}

std::string Arguments::Copy(rasputin_bytes bytes, size_t size_max, const char* name) {
  if (!Fits(bytes.data, bytes.size, size_max, name, "bytes")) return "";
  return {bytes.data, bytes.size};
}

std::string Arguments::Key(rasputin_bytes key, const char* name) {
  if (key.size == 0) Refuse(absl::StrCat(name, " has 0 bytes, but needs at least 1"));
  return Copy(key, kLimits.key_bytes_max, name);
}

std::string Arguments::Value(rasputin_bytes value) {
  return Copy(value, kLimits.value_bytes_max, "the value");
}

std::string Arguments::Bytes(rasputin_bytes bytes, const char* name) {
  return Copy(bytes, kLimits.request_bytes_max, name);
}

std::string Arguments::Text(rasputin_bytes text, const char* name) {
  std::string copy = Bytes(text, name);
  if (!api::IsUtf8(copy)) {
    Refuse(absl::StrCat(name, " is not UTF-8"));
  }
  return copy;
}

std::string Arguments::Collection(const char* name) {
  return name == nullptr ? "" : Text(rasputin_text(name), "the name of the collection");
}

std::string Arguments::IdempotencyKey(const char* key) {
  if (key == nullptr) return "";
  Require(*key != '\0', "the idempotency key is empty or has a zero byte; give a text, or none");
  return Text(rasputin_text(key), "the idempotency key");
}

std::string Arguments::OptionalText(const char* text, const char* name) {
  if (text == nullptr) return "";
  if (*text == '\0') Refuse(absl::StrCat(name, " is empty; leave it out until you have one"));
  return Text(rasputin_text(text), name);
}

void Arguments::CopyPairs(const rasputin_pair* pairs, size_t count, const char* name,
                          Labels* copy) {
  for (const rasputin_pair& pair : Items(pairs, count, name)) {
    if (!copy->insert({Text(pair.name, name), Text(pair.value, name)}).second) {
      Refuse(absl::StrCat(name, " has a name twice"));
    }
  }
}

std::pair<std::string, std::string> Arguments::Bounds(const rasputin_interval& keys) {
  const std::string prefix = Copy(keys.prefix, kLimits.key_bytes_max, "the prefix");
  std::string start = std::max(prefix, Copy(keys.start, kLimits.key_bytes_max, "the start"));
  std::string end = Copy(keys.end, kLimits.key_bytes_max, "the end");
  const std::string behind = api::EndOfPrefix(prefix);
  if (end.empty() || (!behind.empty() && behind < end)) end = behind;
  return {std::move(start), std::move(end)};
}

uint64_t Arguments::NotNegative(int64_t number, const char* name) {
  if (number >= 0) return static_cast<uint64_t>(number);
  Refuse(absl::StrCat(name, " must not be negative"));
  return 0;
}

uint64_t Arguments::NotZero(uint64_t number, const char* name) {
  if (number == 0) Refuse(absl::StrCat(name, " must not be 0"));
  return number;
}

uint64_t Arguments::IfPresent(rasputin_optional number, const char* name) {
  return IsPresent(number) ? NotZero(number.value, name) : 0;
}

std::chrono::milliseconds Arguments::Timeout(int64_t ms, const char* name,
                                             std::chrono::milliseconds fallback) {
  if (NotNegative(ms, name) == 0) return fallback;
  return std::min(std::chrono::milliseconds(ms), kTimeoutMax);
}

std::chrono::steady_clock::time_point Arguments::EndOfWait(int64_t wait_ms) {
  const std::chrono::milliseconds wait(NotNegative(wait_ms, "the wait"));
  if (wait >= kWaitMax) return std::chrono::steady_clock::time_point::max();
  return std::chrono::steady_clock::now() + wait;
}

}  // namespace rasputin::client::c
