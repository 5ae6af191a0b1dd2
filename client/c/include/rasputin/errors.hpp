// Defines Error, and Result, which holds a value or an error as std::expected does.
//
// They are plain values.

#ifndef RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_ERRORS_HPP_
#define RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_ERRORS_HPP_

#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <memory>
#include <optional>
#include <ostream>
#include <string>
#include <utility>

#include "errors.h"

namespace rasputin {

// The kind of an error. The numbers are gRPC's.
enum class Code {
  kCancelled = 1,
  kUnknown,
  kInvalidArgument,
  kDeadlineExceeded,
  kNotFound,
  kAlreadyExists,
  kPermissionDenied,
  kResourceExhausted,
  kFailedPrecondition,
  kAborted,
  kOutOfRange,
  kUnimplemented,
  kInternal,
  kUnavailable,
  kDataLoss,
  kUnauthenticated
};

// Why a call failed. The numbers are those of rasputin_reason.
enum class Reason {
  kNone,
  kNotLeader,
  kRangeMismatch,
  kOverloaded,
  kOutcomeUnknown,
  kInvalidArgument,
  kNotFound,
  kAlreadyExists,
  kFailedPrecondition,
  kSessionExpired,
  kDeadlineExceeded,
  kDataLoss,
  kStoreUnreachable,
  kNotInitialized,
  kUnauthenticated,
  kPermissionDenied,
  kConflict,
  kHistoryGone,
  kClocksDiffer,
  kOffsetOutOfRange,
  kObjectGone,
  kQuotaExceeded
};

// Returns a name such as "NOT_FOUND".
inline const char* Name(Code code) { return rasputin_code_name(static_cast<rasputin_code>(code)); }
// Returns a name such as "NOT_LEADER", or "" for no reason.
inline const char* Name(Reason reason) {
  return rasputin_reason_name(static_cast<rasputin_reason>(reason));
}

// The key or interval on which a call has met another transaction. See rasputin_conflict.
struct ConflictKey {
  std::string collection{};
  std::string key{};
  bool is_interval = false;
  std::string end{};
};

// Why a call failed [L-6]. The fields are those of rasputin_error.
struct Error {
  Code code = Code::kUnknown;
  std::string message{};
  Reason reason = Reason::kNone;
  bool outcome_unknown = false;
  bool cancelled = false;
  std::uint64_t oldest_version = 0;
  std::uint64_t oldest_offset = 0;
  std::uint64_t end_offset = 0;
  std::optional<ConflictKey> conflict{};
};

// Prints the code and the message.
inline std::ostream& operator<<(std::ostream& out, const Error& error) {
  return out << Name(error.code) << ": " << error.message;
}

// Holds a value or an error. Result<void> holds success or an error.
template <typename T>
class Result;

// Says whether a call without a value has succeeded.
template <>
class [[nodiscard]] Result<void> {
 public:
  // Makes a success.
  Result() = default;
  // Makes a failure.
  Result(Error error) : error_(std::move(error)) {}

  // Both return whether the call has succeeded.
  bool has_value() const { return !error_.has_value(); }
  explicit operator bool() const { return has_value(); }
  // Prints the error and aborts the program, if there is one.
  void value() const {
    if (has_value()) return;
    std::fprintf(stderr, "rasputin: %s: %s\n", Name(error_->code), error_->message.c_str());
    std::abort();
  }
  // Both return the error. There must be one. No reference to that of a temporary can dangle.
  const Error& error() const& { return error_.value(); }
  Error error() && { return std::move(error_).value(); }

 private:
  std::optional<Error> error_;
};

// The result of a call without a value.
using Status = Result<void>;

template <typename T>
class [[nodiscard]] Result {
 public:
  // Makes a success.
  Result(T value) : value_(std::move(value)) {}
  // Makes a failure.
  Result(Error error) : status_(std::move(error)) {}

  // Both return whether the call has succeeded.
  bool has_value() const { return value_.has_value(); }
  explicit operator bool() const { return has_value(); }
  // Both return the error. There must be one.
  const Error& error() const& { return status_.error(); }
  Error error() && { return std::move(status_).error(); }

  // All of these give the value, or print the error and abort the program. A temporary result gives
  // its value up, so that no reference to it can dangle.
  T& value() & {
    status_.value();
    return *value_;
  }
  const T& value() const& {
    status_.value();
    return *value_;
  }
  T value() && { return std::move(value()); }
  T& operator*() & { return value(); }
  const T& operator*() const& { return value(); }
  T operator*() && { return std::move(value()); }
  T* operator->() { return &value(); }
  const T* operator->() const { return &value(); }

 private:
  Status status_;
  std::optional<T> value_;
};

namespace detail {

inline Error From(const rasputin_error& error) {
  Error made{static_cast<Code>(error.code), error.message,   static_cast<Reason>(error.reason),
             error.outcome_unknown,         error.cancelled, error.oldest_version,
             error.oldest_offset,           error.end_offset};
  if (const rasputin_conflict* const named = error.conflict) {
    made.conflict = ConflictKey{named->collection,
                                {named->key.data, named->key.size},
                                named->is_interval,
                                {named->end.data, named->end.size}};
  }
  return made;
}

// Takes over what a C function has returned.
inline Status Check(rasputin_error* error) {
  if (error == nullptr) return {};
  const std::unique_ptr<rasputin_error, void (*)(rasputin_error*)> owned(error,
                                                                         rasputin_error_free);
  return From(*error);
}

// Carries the error or the exception of a program's function past the C library that calls it.
class Relay {
 public:
  template <typename Function>
  rasputin_error* Run(const Function& function) noexcept {
    thrown_ = nullptr;
#ifdef __cpp_exceptions
    try {
      status_ = function();
    } catch (...) {
      thrown_ = std::current_exception();
    }
#else
    status_ = function();
#endif
    return status_ && !thrown_ ? nullptr : rasputin_error_new(RASPUTIN_CODE_ABORTED, "");
  }

  // Takes over what the C function has returned.
  Status Finish(rasputin_error* error) const {
    if (error == nullptr || !error->from_program) return Check(error);
    rasputin_error_free(error);
    if (thrown_) std::rethrow_exception(thrown_);
    return status_;
  }

 private:
  Status status_;
  std::exception_ptr thrown_;
};

}  // namespace detail

}  // namespace rasputin

#endif  // RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_ERRORS_HPP_
