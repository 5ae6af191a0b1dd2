// Takes and prolongs the snapshot that a read-only transaction reads [L-32].
//
// It is prolonged only before a read, so it needs no thread. The caller supplies the time. Not
// thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_RUN_SNAPSHOT_H_
#define RASPUTIN_CLIENT_INTERNAL_RUN_SNAPSHOT_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "rasputin/txn/v1/txn.pb.h"

namespace rasputin::client {

class RunSnapshot {
 public:
  using Time = std::chrono::steady_clock::time_point;
  using Send =
      std::function<absl::StatusOr<txn::v1::SnapshotResponse>(const txn::v1::SnapshotRequest&)>;

  // No name of a collection is empty. The hold lasts for `timeout`, within one to ten minutes.
  RunSnapshot(Send send, const std::vector<std::string>& collections,
              std::chrono::milliseconds timeout);

  // Takes the snapshot, or prolongs it.
  absl::Status Hold(Time now);
  // Returns the version for a read, or INVALID_ARGUMENT if the snapshot lacks the collection.
  absl::StatusOr<uint64_t> VersionFor(const std::string& collection, Time now);
  uint64_t version() const { return request_.at(); }

 private:
  bool Covers(const std::string& collection) const;

  const Send send_;
  const std::chrono::milliseconds hold_;
  txn::v1::SnapshotRequest request_;
  Time held_at_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_RUN_SNAPSHOT_H_
