// See error_table.h.

#include "client/internal/error_table.h"

#include "absl/status/status.h"
#include "rasputin/v1/error.pb.h"

namespace rasputin::client {

api::Failure FailureOfAttempt(const CallError& error) {
  if (error.detail.has_value()) {
    const bool timed_out = error.detail->reason() == v1::ERROR_REASON_DEADLINE_EXCEEDED;
    return timed_out ? api::Failure::kNoRoute : FailureOf(error);
  }
  // gRPC and proxies report a connection that breaks with each of these.
  const bool broken = error.code == absl::StatusCode::kDeadlineExceeded ||
                      error.code == absl::StatusCode::kUnknown ||
                      error.code == absl::StatusCode::kInternal;
  return broken ? api::Failure::kBroken : FailureOf(error);
}

bool MovesOn(const CallError& error) {
  if (!error.detail.has_value()) return error.code != absl::StatusCode::kPermissionDenied;
  // A node that is cut off from the others answers with the first four.
  const api::Failure failure = FailureOfAttempt(error);
  return failure == api::Failure::kNotLeader || failure == api::Failure::kNotSent ||
         failure == api::Failure::kNoRoute || failure == api::Failure::kOutcomeUnknown ||
         error.detail->reason() == v1::ERROR_REASON_NOT_INITIALIZED ||
         error.detail->reason() == v1::ERROR_REASON_UNAUTHENTICATED;
}

bool IsSignOfOutage(const CallError& error) {
  if (MovesOn(error)) return true;
  return error.detail.has_value() && (error.detail->reason() == v1::ERROR_REASON_OVERLOADED ||
                                      error.detail->reason() == v1::ERROR_REASON_CLOCKS_DIFFER);
}

}  // namespace rasputin::client
