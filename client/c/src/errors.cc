// See errors.h.

#include "client/c/src/errors.h"

#include <iterator>
#include <string>
#include <utility>

#include "absl/strings/cord.h"
#include "client/log.h"
#include "client/status.h"
#include "rasputin/v1/error.pb.h"

namespace rasputin::client::c {
namespace {

static_assert(int{v1::ErrorReason_MAX} == RASPUTIN_REASON_QUOTA_EXCEEDED,
              "add the new reason to rasputin_reason and rasputin::Reason");

constexpr char kCallbackUrl[] = "rasputin.c.CallbackError";

constexpr const char* kCodeNames[] = {
    "OK",        "CANCELLED",      "UNKNOWN",           "INVALID_ARGUMENT",   "DEADLINE_EXCEEDED",
    "NOT_FOUND", "ALREADY_EXISTS", "PERMISSION_DENIED", "RESOURCE_EXHAUSTED", "FAILED_PRECONDITION",
    "ABORTED",   "OUT_OF_RANGE",   "UNIMPLEMENTED",     "INTERNAL",           "UNAVAILABLE",
    "DATA_LOSS", "UNAUTHENTICATED"};

struct ErrorWithText : rasputin_error {
  ErrorWithText(rasputin_code kind, std::string sentence)
      : rasputin_error{}, text(std::move(sentence)) {
    code = kind;
    message = text.c_str();
  }

  void Name(v1::ConflictKey named) {
    key = std::move(named);
    view = {key.collection().c_str(),
            {key.key().c_str(), key.key().size()},
            key.is_interval(),
            {key.end().c_str(), key.end().size()}};
    conflict = &view;
  }

  const std::string text;
  v1::ConflictKey key;
  rasputin_conflict view{};
};

rasputin_reason ReasonForC(const absl::Status& status) {
  const v1::ErrorReason reason = ReasonOf(status);
  // AsNotExecuted gives this reason to errors of any code.
  const bool borrowed =
      reason == v1::ERROR_REASON_FAILED_PRECONDITION && !absl::IsFailedPrecondition(status);
  if (borrowed || !v1::ErrorReason_IsValid(reason)) return RASPUTIN_REASON_NONE;
  return static_cast<rasputin_reason>(reason);
}

}  // namespace

rasputin_error* NewError(const absl::Status& status, Effect effect) {
  if (status.ok()) return nullptr;
  auto* const error =
      new ErrorWithText(static_cast<rasputin_code>(status.code()), std::string(status.message()));
  error->reason = ReasonForC(status);
  error->oldest_version = OldestVersionOf(status);
  error->oldest_offset = OldestOffsetOf(status);
  error->end_offset = EndOffsetOf(status);
  if (auto key = ConflictKeyOf(status)) error->Name(*std::move(key));
  if (effect == Effect::kWrites && OutcomeIsUnknown(status)) {
    error->outcome_unknown = true;
    error->code = RASPUTIN_CODE_UNKNOWN;
    if (error->reason != RASPUTIN_REASON_SESSION_EXPIRED) {
      error->reason = RASPUTIN_REASON_OUTCOME_UNKNOWN;
    }
  }
  return error;
}

OwnedError CopyOfError(const rasputin_error& error, const std::string& suffix) {
  auto* const copy =
      new ErrorWithText(error.code, (error.message == nullptr ? "" : error.message) + suffix);
  static_cast<rasputin_error&>(*copy) = error;
  copy->message = copy->text.c_str();
  if (const rasputin_conflict* const named = error.conflict) {
    v1::ConflictKey key;
    key.set_collection(named->collection);
    key.set_key(std::string(named->key.data, named->key.size));
    key.set_is_interval(named->is_interval);
    key.set_end(std::string(named->end.data, named->end.size));
    copy->Name(std::move(key));
  }
  return OwnedError(copy);
}

absl::Status CallbackError::Keep(rasputin_error* error) {
  error_.reset(error);
  if (error == nullptr) return absl::OkStatus();
  absl::Status status = absl::AbortedError("a callback has failed");
  status.SetPayload(kCallbackUrl, absl::Cord("1"));
  return status;
}

rasputin_error* CallbackError::ReleaseFor(const absl::Status& status) {
  return status.GetPayload(kCallbackUrl).has_value() ? error_.release() : nullptr;
}

extern "C" {

rasputin_error* rasputin_error_new(rasputin_code code, const char* message) noexcept {
  auto* const error = new ErrorWithText(code, message == nullptr ? "" : message);
  error->from_program = true;
  return error;
}

void rasputin_error_free(rasputin_error* error) noexcept {
  delete static_cast<ErrorWithText*>(error);
}

const char* rasputin_code_name(rasputin_code code) noexcept {
  const auto index = static_cast<size_t>(code);
  return index < std::size(kCodeNames) ? kCodeNames[index] : "UNKNOWN";
}

const char* rasputin_reason_name(rasputin_reason reason) noexcept {
  if (reason == RASPUTIN_REASON_NONE || !v1::ErrorReason_IsValid(reason)) return "";
  return v1::ErrorReason_Name(static_cast<v1::ErrorReason>(reason)).c_str() +
         sizeof("ERROR_REASON_") - 1;
}

}  // extern "C"
}  // namespace rasputin::client::c
