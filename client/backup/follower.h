// Records the changes of all collections of a backup, and moves its last mark [T-27].
//
// The mark is the lowest position of all streams. Collections that are created or dropped meanwhile
// enter and leave the backup. The class is not thread-safe.

#ifndef RASPUTIN_CLIENT_BACKUP_FOLLOWER_H_
#define RASPUTIN_CLIENT_BACKUP_FOLLOWER_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>

#include "client/backup/backup_options.h"
#include "client/backup/change_recorder.h"
#include "client/backup/manifest.h"
#include "client/backup/source.h"

namespace rasputin::client::backup {

class Follower {
 public:
  // Starts the streams. `snapshot` may be null. The pointers must outlive the follower.
  Follower(const BackupOptions* options, Source* source, Manifest manifest,
           const std::shared_ptr<SnapshotKeeper>& snapshot);

  // Follows until the backup should stop, and then until the mark covers all that was acknowledged.
  absl::StatusOr<Manifest> Run();

 private:
  using Positions = std::map<uint64_t, ChangeRecorder::Position>;

  // Makes what has arrived durable, and writes the manifest if the mark has moved.
  absl::Status Step();
  // Fails if the list contradicts what the backup has saved.
  absl::Status CheckListed() const;
  // Returns the error of a stream whose collection still exists; a lasting one if there is any.
  absl::Status TakePositions(const Positions& positions);
  absl::Status AddNewCollections();
  absl::Status MoveMark();
  absl::Status CatchUp();

  const BackupOptions* const options_;
  Source* const source_;
  Manifest manifest_;
  Source::Collections listed_;
  // A collection may also vanish because a recovery has lost it. So after a drop, no mark counts
  // until all streams have shown that they go on. This is the version that they must reach, or
  // empty while that is not known.
  std::optional<uint64_t> next_mark_min_ = 0;
  std::map<uint64_t, std::unique_ptr<ChangeRecorder>> recorders_;  // By collection id.
};

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_BACKUP_FOLLOWER_H_
