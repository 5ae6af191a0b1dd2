// See batch_results.h.

#include "client/internal/batch_results.h"

#include <glog/logging.h>

#include <algorithm>
#include <cstdint>
#include <string>
#include <tuple>
#include <utility>

#include "api/text/reason.h"
#include "client/internal/attempt_judge.h"
#include "client/internal/error_table.h"
#include "client/internal/grpc_error.h"
#include "client/internal/repeat_status.h"
#include "google/rpc/status.pb.h"

namespace rasputin::client {
namespace {

using kv::v1::BatchResponse;
using kv::v1::OperationError;

// A get that does not fit into the answer is OVERLOADED, but each repeat would bring the same
// 16 MiB and the same refusal.
bool AllowsRepeat(const CallError& error) {
  return error.code != absl::StatusCode::kOk &&
         !api::GivesReason(error.message, api::Reason::kAnswerTooLarge) &&
         (AttemptJudge::ExecutesNothing(error) || FailureOfAttempt(error) != api::Failure::kFinal);
}

void ReplaceError(const absl::Status& status, OperationError* error) {
  error->Clear();
  error->set_code(static_cast<int32_t>(status.code()));
  error->set_message(std::string(status.message()));
  if (ReasonOf(status) != v1::ERROR_REASON_UNSPECIFIED) {
    error->mutable_detail()->set_reason(ReasonOf(status));
  }
  if (const auto key = ConflictKeyOf(status)) *error->mutable_detail()->mutable_conflict() = *key;
}

// The retry loop must learn of an unknown outcome, and must not give up for one overloaded range
// while other operations can still succeed.
auto UrgencyOf(const CallError& error) {
  const api::Failure failure = FailureOfAttempt(error);
  return std::make_tuple(OutcomeIsUnknown(failure), failure != api::Failure::kOverloaded);
}

// Returns the most urgent error that allows a repeat, with the longest advice of all, or else OK.
grpc::Status ReasonToRepeat(const BatchResponse& results) {
  std::optional<CallError> chosen;
  std::pair<int64_t, int32_t> advice;
  for (const kv::v1::BatchResult& result : results.results()) {
    if (!result.has_error()) continue;
    CallError error = ErrorOfOperation(result.error());
    if (!AllowsRepeat(error)) continue;
    const auto& after = result.error().detail().retry_after();
    advice = std::max(advice, {after.seconds(), after.nanos()});
    if (!chosen.has_value() || UrgencyOf(error) > UrgencyOf(*chosen)) chosen = std::move(error);
  }
  if (!chosen.has_value()) return grpc::Status::OK;
  google::rpc::Status rich;
  if (chosen->detail.has_value()) {
    chosen->detail->mutable_retry_after()->set_seconds(advice.first);
    chosen->detail->mutable_retry_after()->set_nanos(advice.second);
    CHECK(rich.add_details()->PackFrom(*chosen->detail));
  }
  return {static_cast<grpc::StatusCode>(chosen->code), chosen->message, rich.SerializeAsString()};
}

}  // namespace

CallError ErrorOfOperation(const OperationError& error) {
  CallError call{static_cast<absl::StatusCode>(error.code()), error.message(), std::nullopt};
  if (error.has_detail()) call.detail = error.detail();
  return call;
}

BatchResults::BatchResults(const kv::v1::BatchRequest* request, bool repeats)
    : request_(*request),
      repeats_(repeats),
      writes_(std::any_of(request->operations().begin(), request->operations().end(),
                          [](const auto& operation) { return !operation.has_get(); })),
      maybe_executed_(static_cast<size_t>(request->operations_size()), repeats) {}

grpc::Status BatchResults::OnAttempt(const grpc::Status& status, BatchResponse response) {
  if (status.ok() && response.results_size() != request_.operations_size()) {
    maybe_executed_.assign(maybe_executed_.size(), true);
    return {grpc::StatusCode::DATA_LOSS, "the answer to a batch has another number of results"};
  }
  if (status.ok()) {
    Merge(std::move(response));
    return ReasonToRepeat(*results_);
  }
  const absl::Status error = ToAbslStatus(ErrorOf(status));
  if (OutcomeIsUnknown(error)) maybe_executed_.assign(maybe_executed_.size(), true);
  if (!results_.has_value()) return status;
  for (kv::v1::BatchResult& result : *results_->mutable_results()) {
    if (result.has_error() && AllowsRepeat(ErrorOfOperation(result.error()))) {
      ReplaceError(error, result.mutable_error());
    }
  }
  return status;
}

void BatchResults::Merge(BatchResponse response) {
  for (int i = 0; i < response.results_size(); ++i) {
    kv::v1::BatchResult* const result = response.mutable_results(i);
    if (results_.has_value() && !results_->results(i).has_error()) {
      result->Swap(results_->mutable_results(i));
    } else if (result->has_error() &&
               OutcomeIsUnknown(ToAbslStatus(ErrorOfOperation(result->error())))) {
      maybe_executed_[static_cast<size_t>(i)] = true;
    }
  }
  results_ = std::move(response);
}

absl::StatusOr<BatchResponse> BatchResults::Conclude(const absl::Status& status) && {
  if (!results_.has_value()) return repeats_ && writes_ ? StatusOfRepeat(status) : status;
  if (absl::IsCancelled(status)) return status;
  for (int i = 0; i < results_->results_size(); ++i) {
    if (!results_->results(i).has_error() || request_.operations(i).has_get() ||
        !maybe_executed_[static_cast<size_t>(i)]) {
      continue;
    }
    OperationError* const error = results_->mutable_results(i)->mutable_error();
    ReplaceError(StatusOfRepeat(ToAbslStatus(ErrorOfOperation(*error))), error);
  }
  return *std::move(results_);
}

}  // namespace rasputin::client
