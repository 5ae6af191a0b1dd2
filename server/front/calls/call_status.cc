// See call_status.h.
//
// A mutation that may have been executed never gets a code that says otherwise, because the
// dispatcher has already changed its outcome to kOutcomeUnknown.

#include "server/front/calls/call_status.h"

#include <glog/logging.h>

#include "api/text/reason.h"
#include "api/wire/big_endian.h"
#include "range/types/descriptor.h"

namespace rasputin::server {

using range::Outcome;
using rasputin::v1::ErrorDetail;
using rasputin::v1::ErrorReason;

namespace {

// A range is left out of the detail if its bounds and the keys of a conflict together exceed this.
// By default gRPC clients refuse trailers over 8 KiB, and would lose the error with them. In base64
// this limit is 2.7 KiB.
constexpr size_t kDetailKeyBytesMax = 2 << 10;
constexpr int64_t kNanosPerSecond = 1'000'000'000;

const char* DefaultMessage(ErrorReason reason) {
  switch (reason) {
    case rasputin::v1::ERROR_REASON_NOT_LEADER:
      return "no leader of the range answered in time; not executed, try again";
    case rasputin::v1::ERROR_REASON_RANGE_MISMATCH:
      return "the range has changed; not executed, try again";
    case rasputin::v1::ERROR_REASON_OVERLOADED:
      return "the store is overloaded; not executed, try again later";
    case rasputin::v1::ERROR_REASON_OUTCOME_UNKNOWN:
      return "the request may or may not have been executed";
    case rasputin::v1::ERROR_REASON_SESSION_EXPIRED:
      return "the request id is older than what is remembered; the outcome is unknown";
    case rasputin::v1::ERROR_REASON_DEADLINE_EXCEEDED:
      return "the deadline passed before the request was executed";
    case rasputin::v1::ERROR_REASON_DATA_LOSS:
      return "the replica is damaged and has stopped";
    case rasputin::v1::ERROR_REASON_CONFLICT:
      return "locks of transactions stood in the way; not executed, try again";
    case rasputin::v1::ERROR_REASON_HISTORY_GONE:
      return "the history does not reach back to this version; begin with a new snapshot";
    case rasputin::v1::ERROR_REASON_CLOCKS_DIFFER:
      return "the clocks of the stores differ too much; not executed, set them and try again";
    default:
      return "the request was refused";
  }
}

ErrorDetail DetailOf(const RangeAnswer& answer, ErrorReason reason, const api::Router& router,
                     const std::optional<rasputin::v1::ConflictKey>& conflict) {
  ErrorDetail detail;
  detail.set_reason(reason);
  if (conflict.has_value()) *detail.mutable_conflict() = *conflict;
  if (answer.range.IsSet()) {
    // The range is included whole or not at all. Without its bounds it would seem to hold all keys.
    const auto* range = router.Find(answer.range.value());
    if (range != nullptr && FitsDetail(*range, detail)) *detail.mutable_range() = *range;
    const uint64_t leader = answer.response.leader_store.IsSet()
                                ? answer.response.leader_store.value()
                                : router.Leader(answer.range.value());
    if (const auto* store = router.FindStore(leader); store != nullptr) {
      *detail.mutable_hint() = *store;
    } else if (leader != 0) {
      detail.mutable_hint()->set_store_id(leader);
    }
  }
  if (answer.response.outcome == Outcome::kHistoryGone) {
    detail.set_oldest_version(api::ReadBigEndian(std::string(answer.response.body)));
  }
  const int64_t after = answer.response.retry_after.count();
  if (after > 0) {
    detail.mutable_retry_after()->set_seconds(after / kNanosPerSecond);
    detail.mutable_retry_after()->set_nanos(static_cast<int32_t>(after % kNanosPerSecond));
  }
  return detail;
}

google::rpc::Status MakeStatus(absl::StatusCode code, const ErrorDetail& detail,
                               const std::string& message) {
  google::rpc::Status status;
  status.set_code(static_cast<int>(code));
  status.set_message(message.empty() ? DefaultMessage(detail.reason()) : message);
  CHECK(status.add_details()->PackFrom(detail));
  return status;
}

CallResult FromStatus(const google::rpc::Status& status) {
  CallResult result;
  result.code = static_cast<absl::StatusCode>(status.code());
  result.message = status.message();
  result.details = status.SerializeAsString();
  return result;
}

}  // namespace

CodeAndReason ClassifyOutcome(Outcome outcome, bool unreachable) {
  switch (outcome) {
    case Outcome::kOk:
      return {absl::StatusCode::kOk, rasputin::v1::ERROR_REASON_UNSPECIFIED};
    case Outcome::kNotLeader:
      return {absl::StatusCode::kUnavailable, unreachable
                                                  ? rasputin::v1::ERROR_REASON_STORE_UNREACHABLE
                                                  : rasputin::v1::ERROR_REASON_NOT_LEADER};
    case Outcome::kRangeMismatch:
      return {absl::StatusCode::kUnavailable, rasputin::v1::ERROR_REASON_RANGE_MISMATCH};
    case Outcome::kOverloaded:
      return {absl::StatusCode::kResourceExhausted, rasputin::v1::ERROR_REASON_OVERLOADED};
    case Outcome::kOutcomeUnknown:
      return {absl::StatusCode::kUnknown, rasputin::v1::ERROR_REASON_OUTCOME_UNKNOWN};
    case Outcome::kInvalidArgument:
      return {absl::StatusCode::kInvalidArgument, rasputin::v1::ERROR_REASON_INVALID_ARGUMENT};
    case Outcome::kNotFound:
      return {absl::StatusCode::kNotFound, rasputin::v1::ERROR_REASON_NOT_FOUND};
    case Outcome::kAlreadyExists:
      return {absl::StatusCode::kAlreadyExists, rasputin::v1::ERROR_REASON_ALREADY_EXISTS};
    case Outcome::kFailedPrecondition:
      return {absl::StatusCode::kFailedPrecondition,
              rasputin::v1::ERROR_REASON_FAILED_PRECONDITION};
    case Outcome::kSessionExpired:
      return {absl::StatusCode::kUnknown, rasputin::v1::ERROR_REASON_SESSION_EXPIRED};
    case Outcome::kDeadlineExceeded:
      return {absl::StatusCode::kDeadlineExceeded, rasputin::v1::ERROR_REASON_DEADLINE_EXCEEDED};
    case Outcome::kDataLoss:
      return {absl::StatusCode::kDataLoss, rasputin::v1::ERROR_REASON_DATA_LOSS};
    case Outcome::kLocked:
      return {absl::StatusCode::kAborted, rasputin::v1::ERROR_REASON_CONFLICT};
    case Outcome::kHistoryGone:
      return {absl::StatusCode::kOutOfRange, rasputin::v1::ERROR_REASON_HISTORY_GONE};
    case Outcome::kClocksDiffer:
      return {absl::StatusCode::kUnavailable, rasputin::v1::ERROR_REASON_CLOCKS_DIFFER};
  }
  LOG(FATAL) << "an outcome without a code: " << static_cast<int>(outcome);
}

google::rpc::Status ToRpcStatus(const RangeAnswer& answer, const api::Router& router,
                                const std::optional<rasputin::v1::ConflictKey>& conflict) {
  CHECK(answer.response.outcome != Outcome::kOk);
  const bool is_replaced =
      answer.outcome() == Outcome::kNotFound && answer.response.reason == api::Reason::kReplaced;
  const CodeAndReason as =
      ClassifyOutcome(is_replaced ? Outcome::kRangeMismatch : answer.outcome(), answer.unreachable);
  std::string message = answer.response.message;
  // An unknown outcome may quote the refusal of one range, which does not hold for the whole call.
  if (answer.response.outcome == Outcome::kOutcomeUnknown)
    message = message.substr(0, message.find("; not executed"));
  return MakeStatus(as.code, DetailOf(answer, as.reason, router, conflict), message);
}

CallResult ToCallResult(const RangeAnswer& answer, const api::Router& router,
                        const std::optional<rasputin::v1::ConflictKey>& conflict) {
  if (answer.response.outcome != Outcome::kOk)
    return FromStatus(ToRpcStatus(answer, router, conflict));
  CallResult result;
  result.body = answer.response.body;
  return result;
}

CallResult RefuseCall(absl::StatusCode code, ErrorReason reason, std::string message) {
  ErrorDetail detail;
  detail.set_reason(reason);
  return FromStatus(MakeStatus(code, detail, message));
}

CallResult RefuseInvalid(const absl::Status& status) {
  return RefuseCall(absl::StatusCode::kInvalidArgument, rasputin::v1::ERROR_REASON_INVALID_ARGUMENT,
                    std::string(status.message()));
}

CallResult RefuseChecked(const absl::Status& status) {
  if (!absl::IsUnavailable(status)) return RefuseInvalid(status);
  return RefuseCall(absl::StatusCode::kUnavailable, rasputin::v1::ERROR_REASON_CLOCKS_DIFFER,
                    std::string(status.message()));
}

CallResult RefusePrecondition(std::string message) {
  return RefuseCall(absl::StatusCode::kFailedPrecondition,
                    rasputin::v1::ERROR_REASON_FAILED_PRECONDITION, std::move(message));
}

CallResult RefuseOtherHistory(std::string message) {
  return RefuseCall(absl::StatusCode::kOutOfRange, rasputin::v1::ERROR_REASON_HISTORY_GONE,
                    std::move(message));
}

bool FitsDetail(const range::RangeDescriptor& range, const ErrorDetail& detail) {
  const size_t conflict_bytes = detail.conflict().key().size() + detail.conflict().end().size();
  return range.start_key().size() + range.end_key().size() + conflict_bytes <= kDetailKeyBytesMax;
}

}  // namespace rasputin::server
