// Notices a cluster on older disks while that cluster is too old to name its history [T-93].
//
// Nodes cannot be put back without a restart. So reads count only if some node has kept running
// until a client lease is granted after them. After a restart, that lease exists only on disks that
// have all that is saved. The class is not thread-safe.

#ifndef RASPUTIN_CLIENT_BACKUP_HISTORY_WITNESS_H_
#define RASPUTIN_CLIENT_BACKUP_HISTORY_WITNESS_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/archive/manifest.h"
#include "client/backup/open_calls.h"
#include "client/backup/source.h"

namespace rasputin::client::backup {

enum class Testimony : uint8_t {
  kSameHistory,
  kLeaseIsGone,  // All stores have restarted too, or the user may not know.
  kNone,
};

// Says whether the cluster still has all that the manifest has. Errors may pass with time.
absl::StatusOr<Testimony> AskWitnesses(Source* source, const Manifest& manifest);

class HistoryWitness {
 public:
  // The source must outlive the witness.
  explicit HistoryWitness(Source* source) : source_(source) {}

  // Comes after the moment of a new backup is chosen, and before its first read.
  absl::Status Begin(Manifest* manifest);
  // Returns whether the cluster is known to have all that the manifest has, and watches it from now
  // on. Gives OUT_OF_RANGE if it has gone back.
  absl::StatusOr<bool> Confirm(const Manifest& manifest);
  // Fails if all nodes may have restarted since Confirm. What was read since the last commit must
  // then be dropped.
  absl::Status Watch();
  bool has_lost_sight() const { return calls_.has_value() && !is_watching_; }
  // Works like Watch, and gives the manifest a new lease, which it needs before each commit.
  absl::Status Vouch(Manifest* manifest);
  // Revokes the lease that the manifest, which is durable now, no longer names.
  void AfterCommit(const Manifest& manifest);
  // Revokes the lease of a backup that nothing will continue.
  void End(Manifest* manifest);

 private:
  // The stores that were running at a version had started at these times.
  struct Starts {
    uint64_t at = 0;
    std::vector<uint64_t> ms;
  };

  absl::StatusOr<bool> HasRunOn();
  absl::StatusOr<Starts> ReadStarts();
  absl::Status BeginWatching();
  // Returns 0 if the user may not have a lease, or the manifest needs none.
  absl::StatusOr<uint64_t> Grant(const Manifest& manifest);
  void Revoke(uint64_t lease);

  Source* const source_;
  std::optional<OpenCalls> calls_;  // There are none once the manifest names the history.
  bool is_watching_ = false;        // Some node has kept running since Confirm.
  bool have_calls_ended_ = false;   // Only `starts_` can show that now.
  Starts starts_;
  uint64_t durable_lease_ = 0;
};

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_BACKUP_HISTORY_WITNESS_H_
