// See run_checks.h.

#include "client/internal/run_checks.h"

#include "absl/strings/str_cat.h"
#include "client/status.h"

namespace rasputin::client {

absl::Status ConflictOf(const txn::v1::CommitResponse& response) {
  const std::string message =
      absl::StrCat("others have changed what the transaction read; ",
                   response.too_slow().empty() ? "run it again" : response.too_slow());
  return response.has_conflict() ? ConflictError(message, response.conflict())
                                 : ConflictError(message);
}

absl::Status RunChecks::Check(const Reads& reads) { return Ask(reads, {}).status(); }

absl::StatusOr<std::vector<kv::v1::GetResponse>> RunChecks::CheckAndGet(
    const Reads& reads, const std::string& collection, const std::vector<std::string>& keys) {
  txn::v1::CommitRequest request;
  for (const std::string& key : keys) {
    txn::v1::Operation* const get = request.add_operations();
    get->set_collection(collection);
    get->mutable_get()->set_key(key);
  }
  absl::StatusOr<txn::v1::CommitResponse> response = Ask(reads, request);
  if (!response.ok()) return response.status();
  std::vector<kv::v1::GetResponse> found;
  for (auto& result : *response->mutable_results()) {
    if (!result.has_get() || result.get().value_omitted()) break;
    found.push_back(std::move(*result.mutable_get()));
  }
  if (found.size() != keys.size()) {
    summary_.clear();
    return absl::InternalError("the node has answered a read without its value; try again");
  }
  summarized_ += keys.size();
  return found;
}

absl::Status RunChecks::Lose(const txn::v1::CommitResponse& response) {
  queue_ = response.queue();
  too_slow_ = !response.too_slow().empty();
  return conflict_ = ConflictOf(response);
}

absl::StatusOr<txn::v1::CommitResponse> RunChecks::Ask(const Reads& reads,
                                                       const txn::v1::CommitRequest& request) {
  absl::StatusOr<txn::v1::CommitResponse> response = AskOnce(reads, request);
  if (response.ok() && !response->success() && response->failed_comparison() < summary_.size()) {
    summary_.clear();
    response = AskOnce(reads, request);
  }
  if (!response.ok()) return response;
  if (!response->success()) {
    turn_ended_ = true;
    return Lose(*response);
  }
  summary_.assign(response->summary().begin(), response->summary().end());
  summarized_ = reads.size();
  version_ = response->version();
  return response;
}

absl::StatusOr<txn::v1::CommitResponse> RunChecks::AskOnce(const Reads& reads,
                                                           txn::v1::CommitRequest request) const {
  request.set_within_run(true);
  request.set_turn(turn_);
  for (const txn::v1::Comparison& one : summary_) *request.add_comparisons() = one;
  for (size_t i = summary_.empty() ? 0 : summarized_; i < reads.size(); ++i) {
    *request.add_comparisons() = reads[i];
  }
  return send_(std::move(request));
}

}  // namespace rasputin::client
