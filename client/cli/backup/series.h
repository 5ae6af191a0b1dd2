// Keeps the newest backups in the children of one place, for `rasputin backup --keep`.
//
// Old backups are deleted only once the new one has been read back, so a failed backup never costs
// a good one. In a folder, it has a temporary name until then. Backups of another cluster, key or
// user, damaged manifests and all other files are left alone. But in a bucket, encrypted backups
// push out those without a key. The class is not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_SERIES_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_SERIES_H_

#include <cstddef>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "client/cli/archive/archive.h"
#include "client/cli/archive/backup_reader.h"
#include "client/cli/backup/source.h"

namespace rasputin::client::backup {

class Series {
 public:
  // Says who takes a backup.
  struct Taker {
    std::string user;  // It is empty without TLS, and if the backup does not say.
    bool is_admin = false;
  };

  // The pointers must outlive the series. With `gives_up_users`, no backup stays for its users.
  Series(Archive* place, Source* source, Taker taker, bool gives_up_users)
      : place_(place), source_(source), taker_(std::move(taker)), gives_up_users_(gives_up_users) {}

  // Locks the place, removes what an interrupted run has left, and returns the archive for the
  // backup.
  absl::StatusOr<std::unique_ptr<Archive>> Begin();
  // Checks and names the backup, and returns its archive. `keep` counts it too, and is at least 1.
  absl::StatusOr<std::unique_ptr<Archive>> Finish(std::unique_ptr<Archive> archive, size_t keep,
                                                  const OnRecord& on_checked);

  // Says why an old backup has stayed beyond `keep`, if somebody should act on that.
  const absl::Status& problem() const { return problem_; }

 private:
  // Returns the names of the backups that are like the new one, those most worth keeping first.
  // The flag says that a backup lacks the key of the series.
  absl::StatusOr<std::vector<std::pair<std::string, bool>>> ListAlike(const Manifest& manifest);
  std::unique_ptr<Archive> OpenChild(const std::string& name, bool without_key) const;
  absl::Status DeleteOlder(const Manifest& manifest, size_t keep);
  // Returns whether an old backup must stay, because it has the last copy of a collection that may
  // still exist. `copied` names those that newer backups have.
  absl::StatusOr<bool> HasLastCopy(Archive* archive, const Manifest& old, const Manifest& newest,
                                   const std::set<std::string>& copied);
  // Reports that an old backup stays, and returns true.
  bool Spare(const Archive& archive, const std::string& reason);
  absl::Status DeleteUnfinished() const;
  absl::Status Delete(const std::string& name) const;
  bool can_rename() const { return place_->storage()->is_folder(); }

  Archive* const place_;
  Source* const source_;
  const Taker taker_;
  const bool gives_up_users_;
  absl::Status problem_;
  std::string name_;  // The new backup has this name at present.
};

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_SERIES_H_
