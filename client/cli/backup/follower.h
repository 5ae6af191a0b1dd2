// Follows all collections of a backup, and moves its last checkpoint [T-27].
//
// The checkpoint is the lowest position of all collections. The class is not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_FOLLOWER_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_FOLLOWER_H_

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/cli/archive/journal_writer.h"
#include "client/cli/backup/protection_keeper.h"
#include "client/cli/backup/source.h"
#include "client/cli/backup/tracks.h"
#include "client/cli/backup/window_keeper.h"

namespace rasputin::client::backup {

class Follower {
 public:
  // Follows until the backup should stop, and then until the checkpoint covers all that the cluster
  // had acknowledged by then.
  static absl::StatusOr<Manifest> Run(Source* source, Archive* archive, Publisher* publisher,
                                      Manifest manifest);

 private:
  using Clock = std::chrono::steady_clock;

  Follower(Source* source, Archive* archive, Publisher* publisher, Manifest manifest);

  // Looks at the files that an earlier command has left.
  absl::Status Survey();
  absl::Status Follow();
  absl::Status CatchUp();
  // Writes the manifest if any collection has got on.
  absl::Status Commit();
  // Returns whether there is a new restore point.
  bool MoveCheckpoints();
  void NoteLaggards();

  Source* const source_;
  const BackupOptions& options_;
  Archive* const archive_;
  Manifest manifest_;
  uint64_t durable_checkpoint_;
  std::vector<std::string> orphans_;
  Clock::time_point next_laggard_note_;
  JournalWriter journal_;
  // It keeps the history while the storage or the checkpoints stand still.
  ProtectionKeeper holds_;
  Tracks tracks_;
  WindowKeeper window_;
};

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_FOLLOWER_H_
