// Reads the flags and words the results of permissions in `backup`, `verify-backup` and `restore`.
//
// client/cli/backup/saved_permissions.h does the work. The classes are not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_BACKUP_BACKUP_PERMISSIONS_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_BACKUP_BACKUP_PERMISSIONS_H_

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/auth.h"
#include "client/cli/archive/archive.h"
#include "client/cli/context/context.h"

namespace rasputin::client {

class PermissionsBackup {
 public:
  // The context must outlive the object.
  explicit PermissionsBackup(const Context* context);

  // Decides whether permissions are saved, and says so if the caller may not. Call it first.
  absl::Status Begin();
  // Call it once the backup is known to have permissions. They are then kept up to date whatever
  // Begin has decided, because old ones would revive revoked tokens. It warns if the user has given
  // --without-rights.
  void KeepUpToDate();
  // Brings the archive up to date. `cluster_id` is that of the manifest.
  absl::Status Save(backup::Archive* archive, uint64_t cluster_id);
  // Does the same before a manifest is written, but waits only briefly, and notes an error.
  // The manifest learns which permissions are saved.
  void Follow(backup::Archive* archive, backup::Manifest* manifest);

  // Looks now and then whether the caller may save the users that the keyspaces need.
  void WatchKeyspaces(const backup::Manifest& manifest);

  // Says why permissions, or the users of a keyspace, are not saved until somebody acts.
  absl::Status problem() const;

 private:
  void Enable();
  // Reads the permissions of a backup that has some, although this command does not save them.
  void CheckKept(backup::Archive* archive, const backup::Manifest& manifest);

  const Context& context_;
  std::optional<Auth> hasty_;  // It is set if permissions are saved.
  bool has_warned_ = false;
  std::chrono::steady_clock::time_point paused_until_;
  std::optional<auth::v1::RightsState> saved_;
  std::chrono::steady_clock::time_point next_check_;
  absl::Status problem_;
  std::chrono::steady_clock::time_point next_watch_;
  absl::Status keyspace_problem_;
};

// Returns a line about a backup's permissions, or "" if it has none. It adds them to `json`.
absl::StatusOr<std::string> DescribeSavedPermissions(backup::Archive* archive,
                                                     const backup::Manifest& manifest, Json* json);

class PermissionsRestore {
 public:
  // The context must outlive the object.
  explicit PermissionsRestore(const Context* context) : context_(*context) {}

  // Checks that the permissions can be restored, if they are asked for. It changes nothing.
  absl::Status Check(backup::Archive* archive);
  // Returns a line about the permissions that it has restored, or "".
  absl::StatusOr<std::string> Run(Json* json);

 private:
  const Context& context_;
  std::optional<auth::v1::SavedRights> permissions_;
  bool has_unwanted_ = false;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_BACKUP_BACKUP_PERMISSIONS_H_
