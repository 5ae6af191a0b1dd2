// See status.h.

#include "client/status.h"

#include <glog/logging.h>

#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/cord.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "api/text/reason.h"
#include "client/internal/error_payloads.h"
#include "google/rpc/status.pb.h"

namespace rasputin::client {
namespace {

constexpr char kReasonUrl[] = "rasputin.v1.ErrorReason";
static_assert(std::string_view(kNeedsMajority) == api::PhraseOf(api::Reason::kNoMajority));

absl::Status WithReason(absl::Status status, v1::ErrorReason reason) {
  status.SetPayload(kReasonUrl, absl::Cord(absl::StrCat(static_cast<int>(reason))));
  return status;
}

// gRPC's words for a message over the server's limit. Of the answer they would mean the opposite,
// but our channels take answers of any size (endpoints.cc).
constexpr char kTooLarge[] = "Received message larger than max";

bool RefusedForItsSize(const CallError& error) {
  return error.code == absl::StatusCode::kResourceExhausted &&
         absl::StrContains(error.message, kTooLarge);
}

// A reason of a later version is judged by its code [L-5].
v1::ErrorReason KnownReasonOf(const CallError& error) {
  if (v1::ErrorReason_IsValid(error.detail->reason())) return error.detail->reason();
  switch (error.code) {
    case absl::StatusCode::kUnavailable:
      return v1::ERROR_REASON_NOT_LEADER;
    case absl::StatusCode::kCancelled:
    case absl::StatusCode::kDeadlineExceeded:
    case absl::StatusCode::kUnknown:
    case absl::StatusCode::kInternal:
      return v1::ERROR_REASON_OUTCOME_UNKNOWN;
    default:
      return error.detail->reason();
  }
}

}  // namespace

CallError MakeCallError(absl::StatusCode code, const std::string& message,
                        const std::string& details) {
  CallError error{code, message, std::nullopt};
  google::rpc::Status rich;
  if (details.empty() || !rich.ParseFromString(details)) return error;
  for (const auto& any : rich.details()) {
    v1::ErrorDetail detail;
    if (!any.Is<v1::ErrorDetail>() || !any.UnpackTo(&detail)) continue;
    error.detail = std::move(detail);
    break;
  }
  return error;
}

api::Failure FailureOf(const CallError& error) {
  CHECK(error.code != absl::StatusCode::kOk);
  if (!error.detail.has_value()) {
    // Nobody here cancels: a call that is cancelled was cut off by a server that stops.
    const bool broken =
        error.code == absl::StatusCode::kUnavailable || error.code == absl::StatusCode::kCancelled;
    return broken ? api::Failure::kBroken : api::Failure::kFinal;
  }
  switch (KnownReasonOf(error)) {
    case v1::ERROR_REASON_NOT_LEADER:
      return api::Failure::kNotLeader;
    case v1::ERROR_REASON_RANGE_MISMATCH:
      return api::Failure::kRangeMismatch;
    case v1::ERROR_REASON_OVERLOADED:
      return api::Failure::kOverloaded;
    case v1::ERROR_REASON_STORE_UNREACHABLE:
      return api::Failure::kNotSent;
    case v1::ERROR_REASON_OUTCOME_UNKNOWN:
      return api::Failure::kOutcomeUnknown;
    case v1::ERROR_REASON_CONFLICT:
    case v1::ERROR_REASON_CLOCKS_DIFFER:
      return api::Failure::kHeldUp;
    default:
      return api::Failure::kFinal;
  }
}

absl::Status ToAbslStatus(const CallError& error) {
  if (!error.detail.has_value() && RefusedForItsSize(error)) {
    return WithReason(absl::ResourceExhaustedError(absl::StrCat(
                          "the request is larger than what the server takes: ", error.message)),
                      v1::ERROR_REASON_INVALID_ARGUMENT);
  }
  // A proxy in front of the node refuses without a detail, and so does the client itself.
  if (!error.detail.has_value() && error.code == absl::StatusCode::kUnauthenticated) {
    return WithReason({error.code, error.message}, v1::ERROR_REASON_UNAUTHENTICATED);
  }
  if (!error.detail.has_value() && error.code == absl::StatusCode::kPermissionDenied) {
    return WithReason({error.code, error.message}, v1::ERROR_REASON_PERMISSION_DENIED);
  }
  if (error.detail.has_value() && error.detail->reason() == v1::ERROR_REASON_INVALID_ARGUMENT &&
      api::GivesReason(error.message, api::Reason::kUnknownField)) {
    // The error of an operation may pass here twice.
    const std::string advice = absl::StrCat(" Then ", kUpgradeAdvice);
    return api::Because(
        api::Reason::kNodeTooOld,
        InvalidRequestError(absl::StrCat(absl::StripSuffix(error.message, advice), advice)));
  }
  if (error.detail.has_value() && error.detail->reason() == v1::ERROR_REASON_CONFLICT &&
      error.detail->has_conflict()) {
    return ConflictError(error.message, error.detail->conflict());
  }
  const bool broken = !error.detail.has_value() && error.code == absl::StatusCode::kUnavailable;
  absl::Status out(broken ? absl::StatusCode::kUnknown : error.code,
                   broken ? absl::StrCat("the connection broke: ", error.message) : error.message);
  if (!error.detail.has_value()) return out;
  SetNumberPayload(kOldestVersionUrl, error.detail->oldest_version(), &out);
  SetNumberPayload(kOldestOffsetUrl, error.detail->oldest_offset(), &out);
  SetNumberPayload(kEndOffsetUrl, error.detail->end_offset(), &out);
  return WithReason(std::move(out), KnownReasonOf(error));
}

bool SaysNoLeader(const v1::ErrorDetail& detail) {
  if (!detail.has_range()) return false;
  return detail.reason() == v1::ERROR_REASON_STORE_UNREACHABLE ||
         (detail.reason() == v1::ERROR_REASON_NOT_LEADER && !detail.has_hint());
}

absl::Status NoLeaderError(const v1::ErrorDetail& detail, const std::string& cause) {
  const std::string message =
      api::GivesReason(cause, api::Reason::kNoMajority)
          ? cause
          : absl::StrCat("range ", detail.range().range_id(), " has no leader at the moment",
                         cause.empty() ? "" : ": ", cause);
  return WithReason(absl::UnavailableError(message), v1::ERROR_REASON_NOT_LEADER);
}

absl::Status NotAClientPortError(const std::string& address) {
  return api::Because(api::Reason::kNodeTooOld, absl::UnimplementedError(absl::StrCat(
                                                    address,
                                                    " is not a client port of rasputind (default "
                                                    "8880), or its node is too old; in that case, ",
                                                    kUpgradeAdvice)));
}

absl::Status NotReachedError(const std::string& message) {
  return WithReason(absl::UnavailableError(message), v1::ERROR_REASON_STORE_UNREACHABLE);
}

absl::Status NoTimeLeftError() {
  return WithReason(absl::DeadlineExceededError("no time was left to ask for the rest"),
                    v1::ERROR_REASON_DEADLINE_EXCEEDED);
}

absl::Status InvalidRequestError(const std::string& message) {
  return WithReason(absl::InvalidArgumentError(message), v1::ERROR_REASON_INVALID_ARGUMENT);
}

absl::Status OutcomeUnknownError(const std::string& message) {
  return WithReason(absl::UnknownError(message), v1::ERROR_REASON_OUTCOME_UNKNOWN);
}

absl::Status ConflictError(const std::string& message) {
  return WithReason(absl::AbortedError(message), v1::ERROR_REASON_CONFLICT);
}

// The error of an operation may pass here twice.
absl::Status ConflictError(const std::string& message, const v1::ConflictKey& key) {
  absl::Status error =
      ConflictError(absl::StrCat(absl::StripSuffix(message, kConflictKeyHint), kConflictKeyHint));
  error.SetPayload(kConflictUrl, absl::Cord(absl::Base64Escape(key.SerializeAsString())));
  return error;
}

absl::Status UnmetConditionError(const std::string& message) {
  return WithReason(absl::FailedPreconditionError(message), v1::ERROR_REASON_FAILED_PRECONDITION);
}

absl::Status AsNotExecuted(const absl::Status& error) {
  return OutcomeIsUnknown(error) ? WithReason(error, v1::ERROR_REASON_FAILED_PRECONDITION) : error;
}

bool IsConflict(const absl::Status& status) {
  return ReasonOf(status) == v1::ERROR_REASON_CONFLICT;
}

std::optional<v1::ConflictKey> ConflictKeyOf(const absl::Status& status) {
  const auto payload = status.GetPayload(kConflictUrl);
  std::string encoded;
  v1::ConflictKey key;
  if (!payload.has_value() || !absl::Base64Unescape(std::string(*payload), &encoded) ||
      !key.ParseFromString(encoded)) {
    return std::nullopt;
  }
  return key;
}

bool HistoryIsGone(const absl::Status& status) {
  return ReasonOf(status) == v1::ERROR_REASON_HISTORY_GONE;
}

uint64_t OldestVersionOf(const absl::Status& status) {
  return NumberPayload(kOldestVersionUrl, status);
}

v1::ErrorReason ReasonOf(const absl::Status& status) {
  const auto payload = status.GetPayload(kReasonUrl);
  int reason = 0;
  if (!payload.has_value() || !absl::SimpleAtoi(std::string(*payload), &reason)) {
    return v1::ERROR_REASON_UNSPECIFIED;
  }
  return static_cast<v1::ErrorReason>(reason);
}

bool OutcomeIsUnknown(const absl::Status& status) {
  switch (ReasonOf(status)) {
    case v1::ERROR_REASON_OUTCOME_UNKNOWN:
    case v1::ERROR_REASON_SESSION_EXPIRED:
      return true;
    case v1::ERROR_REASON_UNSPECIFIED:
      return !status.ok() && !absl::IsUnimplemented(status);
    default:
      return false;
  }
}

}  // namespace rasputin::client
