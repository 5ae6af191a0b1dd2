// See attempt_judge.h.

#include "client/internal/attempt_judge.h"

#include <chrono>
#include <optional>

#include "absl/strings/str_cat.h"
#include "api/text/reason.h"
#include "client/internal/error_table.h"
#include "client/internal/repeat_status.h"
#include "rasputin/v1/error.pb.h"

namespace rasputin::client {
namespace {

bool HasReason(const CallError& error, v1::ErrorReason reason) {
  return error.detail.has_value() && error.detail->reason() == reason;
}

}  // namespace

AttemptJudge::AttemptJudge(const JudgeOptions& options)
    : options_(options), backoff_(api::RetryOptions(), options.seed) {}

bool AttemptJudge::ExecutesNothing(const CallError& error) {
  // Another node may already know a new token, or still take plaintext.
  if (error.code == absl::StatusCode::kUnauthenticated) return true;
  if (!error.detail.has_value()) return error.code == absl::StatusCode::kUnimplemented;
  return HasReason(error, v1::ERROR_REASON_NOT_INITIALIZED);
}

absl::Status AttemptJudge::UseToken(const std::string& token) {
  if (options_.mutation && outcome_unknown_ && token != token_) {
    return OutcomeUnknownError(
        "an attempt got no answer, and is not repeated because the token has changed since; check "
        "whether it was executed");
  }
  if (options_.mutation && options_.divisible && reached_ && token != token_) {
    return UnmetConditionError("the token has changed between two attempts; send the batch again");
  }
  token_ = token;
  return absl::OkStatus();
}

AttemptJudge::Next AttemptJudge::OnError(const CallError& error, const std::string& address,
                                         bool better_route, api::RetryDuration time_left) {
  reached_ = true;
  if (ExecutesNothing(error)) return SkipNode(error, address, time_left);
  api::AttemptResult result;
  result.failure = FailureOfAttempt(error);
  result.repeatable = options_.repeatable;
  result.better_route = better_route;
  result.time_left = time_left;
  if (error.detail.has_value()) {
    result.retry_after = std::chrono::seconds(error.detail->retry_after().seconds()) +
                         std::chrono::nanoseconds(error.detail->retry_after().nanos());
  }
  if (OutcomeIsUnknown(result.failure)) outcome_unknown_ = true;
  // No election helps a halted range.
  if (error.detail.has_value() && SaysNoLeader(*error.detail) &&
      !api::GivesReason(error.message, api::Reason::kHalted)) {
    no_leader_ = NoLeaderError(*error.detail, error.message);
  } else if (result.failure == api::Failure::kFinal ||
             (error.detail.has_value() && result.failure != api::Failure::kNoRoute)) {
    no_leader_ = absl::OkStatus();
  }
  return {Decide(result), !error.detail.has_value(), ToAbslStatus(error)};
}

// Moves on from a node that serves no requests. The call fails after as many such answers as there
// are nodes. By then every reachable node has been asked, because unreachable ones are skipped.
AttemptJudge::Next AttemptJudge::SkipNode(const CallError& error, const std::string& address,
                                          api::RetryDuration time_left) {
  api::AttemptResult result;
  result.failure =
      ++nodes_skipped_ < options_.nodes ? api::Failure::kNoRoute : api::Failure::kFinal;
  result.repeatable = options_.repeatable;
  result.better_route = true;
  result.time_left = time_left;
  no_leader_ = absl::OkStatus();
  const bool other_port =
      !error.detail.has_value() && error.code == absl::StatusCode::kUnimplemented;
  return {Decide(result), true, other_port ? NotAClientPortError(address) : ToAbslStatus(error)};
}

api::RetryDecision AttemptJudge::Decide(const api::AttemptResult& result) {
  api::RetryDecision decision = backoff_.Next(result);
  if (decision.wait + options_.time_min > result.time_left) decision.retry = false;
  return decision;
}

// The report that the range has no leader helps the user more than a final timeout does.
absl::Status AttemptJudge::Conclude(const absl::Status& last) const {
  const absl::Status& status = no_leader_.ok() ? last : no_leader_;
  if (!outcome_unknown_ || !options_.mutation || OutcomeIsUnknown(status)) return status;
  // An invalid request is refused in every attempt, so it was never executed.
  if (ReasonOf(status) == v1::ERROR_REASON_INVALID_ARGUMENT) return status;
  return OutcomeUnknownError(
      absl::StrCat("an attempt got no answer and may have been executed; the last one: ",
                   CauseWithoutDenial(status)));
}

}  // namespace rasputin::client
