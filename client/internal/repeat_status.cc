// See repeat_status.h.

#include "client/internal/repeat_status.h"

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "client/status.h"
#include "rasputin/v1/error.pb.h"

namespace rasputin::client {
namespace {

// Code and reason must say "unknown" in both cases, and an OperationError has no other payload.
// So the sentence tells them apart.
constexpr char kFailed[] = "an earlier attempt may have been executed; its repeat failed: ";
constexpr char kRefused[] = "an earlier attempt may have been executed; its repeat was refused: ";

}  // namespace

absl::Status StatusOfRepeat(const absl::Status& status) {
  if (status.ok() || OutcomeIsUnknown(status) ||
      ReasonOf(status) == v1::ERROR_REASON_INVALID_ARGUMENT) {
    return status;
  }
  return OutcomeUnknownError(absl::StrCat(MayPass(status) ? kFailed : kRefused, status.message()));
}

bool MayPass(const absl::Status& status) {
  switch (status.code()) {
    case absl::StatusCode::kAborted:
    case absl::StatusCode::kUnavailable:
    case absl::StatusCode::kDeadlineExceeded:
    case absl::StatusCode::kResourceExhausted:
      return true;
    default:
      return OutcomeIsUnknown(status) && !absl::StartsWith(status.message(), kRefused);
  }
}

}  // namespace rasputin::client
