// Keeps the newest backups in the subfolders of one folder, for `rasputin backup --keep`.
//
// A backup is taken under a temporary name. It gets its real name once it has been read back, and
// only then are old ones deleted. So a failed backup never costs a good one. Backups of another
// cluster, damaged manifests and all other files are left alone. The class is not thread-safe.

#ifndef RASPUTIN_CLIENT_BACKUP_SERIES_H_
#define RASPUTIN_CLIENT_BACKUP_SERIES_H_

#include <cstddef>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "client/backup/file.h"
#include "client/backup/manifest.h"
#include "client/backup/restore.h"

namespace rasputin::client::backup {

class Series {
 public:
  explicit Series(std::string folder) : folder_(std::move(folder)) {}

  // Locks the folder, removes what an interrupted run has left, and returns the path for the
  // backup.
  absl::StatusOr<std::string> Begin();
  // Checks and names the backup, and returns its path. `keep` counts it too, and is at least 1.
  absl::StatusOr<std::string> Finish(size_t keep, const OnRecord& on_checked);

 private:
  absl::Status DeleteOlder(const std::string& newest, const Manifest& manifest, size_t keep) const;
  std::string UnfinishedPath() const { return folder_.path() + "/unfinished-backup"; }

  File folder_;
};

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_BACKUP_SERIES_H_
