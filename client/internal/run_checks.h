// Sees to it that one run of a transaction's function reads one state of the store [L-31].
//
// It has a node check the earlier reads with each further one, and keeps the run's turn [L-21]. The
// transaction keeps the reads themselves, and may only add to those that were checked. Not
// thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_RUN_CHECKS_H_
#define RASPUTIN_CLIENT_INTERNAL_RUN_CHECKS_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/txn/v1/txn.pb.h"

namespace rasputin::client {

class RunChecks {
 public:
  using Reads = std::vector<txn::v1::Comparison>;
  using Send = std::function<absl::StatusOr<txn::v1::CommitResponse>(txn::v1::CommitRequest)>;

  // `turn` may be empty.
  RunChecks(Send send, std::string turn) : send_(std::move(send)), turn_(std::move(turn)) {}

  // Notes that all reads hold at this version, as a first read does that was made at one instant.
  void HoldAt(uint64_t version) { version_ = version; }
  // Fails unless all reads hold at one moment. A conflict ends the run.
  absl::Status Check(const Reads& reads);
  // Also gets different keys at that moment. After a success, the caller must add these reads to
  // `reads`.
  absl::StatusOr<std::vector<kv::v1::GetResponse>> CheckAndGet(
      const Reads& reads, const std::string& collection, const std::vector<std::string>& keys);
  // Ends the run, because a comparison of its reads has failed. Returns the conflict.
  absl::Status Lose(const txn::v1::CommitResponse& response);

  // Returns the turn for a call that ends it. A repeat of that call gets the same.
  const std::string& UseTurn() {
    turn_ended_ = true;
    return turn_;
  }
  bool has_turn() const { return !turn_.empty() && !turn_ended_; }

  // This is OK until the run is over.
  const absl::Status& conflict() const { return conflict_; }
  // These two say what the node has answered with the conflict.
  const std::string& queue() const { return queue_; }
  bool too_slow() const { return too_slow_; }
  // All reads show the state at this version, unless it is 0.
  uint64_t version() const { return version_; }

 private:
  // `request` has the operations alone.
  absl::StatusOr<txn::v1::CommitResponse> Ask(const Reads& reads,
                                              const txn::v1::CommitRequest& request);
  absl::StatusOr<txn::v1::CommitResponse> AskOnce(const Reads& reads,
                                                  txn::v1::CommitRequest request) const;

  const Send send_;
  const std::string turn_;
  bool turn_ended_ = false;
  Reads summary_;
  size_t summarized_ = 0;  // Unless the summary is empty, it stands for this many reads.
  absl::Status conflict_;
  std::string queue_;
  bool too_slow_ = false;
  uint64_t version_ = 0;
};

// Returns the error of a transaction whose reads were out of date, as `response` says.
absl::Status ConflictOf(const txn::v1::CommitResponse& response);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_RUN_CHECKS_H_
