// Collects the results of a batch over its attempts, and applies [L-6] to each operation.
//
// An operation keeps its first success. A refusal says nothing about an earlier attempt whose
// answer was lost, so the outcome of such a write stays unknown. Not thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_BATCH_RESULTS_H_
#define RASPUTIN_CLIENT_INTERNAL_BATCH_RESULTS_H_

#include <grpcpp/support/status.h>

#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/status.h"
#include "rasputin/kv/v1/kv.pb.h"

namespace rasputin::client {

CallError ErrorOfOperation(const kv::v1::OperationError& error);

class BatchResults {
 public:
  // The request must outlive the object. `repeats` says that an earlier call may have executed it.
  BatchResults(const kv::v1::BatchRequest* request, bool repeats);

  bool writes() const { return writes_; }
  // Takes the answer to an attempt, and returns what the retry loop is to make of it. While an
  // operation has an error that allows a repeat, that is the error of the attempt.
  grpc::Status OnAttempt(const grpc::Status& status, kv::v1::BatchResponse response);
  // Returns the result of the batch, given that of the retry loop.
  absl::StatusOr<kv::v1::BatchResponse> Conclude(const absl::Status& status) &&;

 private:
  void Merge(kv::v1::BatchResponse response);

  const kv::v1::BatchRequest& request_;
  const bool repeats_;
  const bool writes_;
  std::vector<bool> maybe_executed_;
  std::optional<kv::v1::BatchResponse> results_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_BATCH_RESULTS_H_
