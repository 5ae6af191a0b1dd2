// Saves users, roles, tokens and refused keys in the file RIGHTS of a backup, and restores them.
//
// The file is replaced as a whole and stands apart from the manifest, so it holds the newest
// permissions. Errors are those of the client and of archive.h. Nothing here is thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_SAVED_PERMISSIONS_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_SAVED_PERMISSIONS_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/auth.h"
#include "client/cli/archive/archive.h"
#include "rasputin/auth/v1/auth.pb.h"

namespace rasputin::client::backup {

inline constexpr char kPermissionsName[] = "RIGHTS";

// Returns nullopt if the backup has no permissions, and DATA_LOSS if their file is damaged.
absl::StatusOr<std::optional<auth::v1::SavedRights>> ReadSavedPermissions(Archive* archive);
// Also gives DATA_LOSS if the file is missing, or is older than the manifest. That must have been
// read before, because a running backup replaces the file first.
absl::StatusOr<std::optional<auth::v1::SavedRights>> ReadPermissionsOf(Archive* archive,
                                                                       const Manifest& manifest);

// Writes the file unless it is up to date. `cluster_id` is that of the backup, or 0. Returns
// FAILED_PRECONDITION, and keeps the file, if the permissions are of another cluster or history.
// `saved` keeps the state of the file from one call to the next, and begins empty.
absl::Status SavePermissions(Auth* auth, Archive* archive, uint64_t cluster_id,
                             std::optional<auth::v1::RightsState>* saved);

// Returns FAILED_PRECONDITION if the cluster has a saved role or user with other content.
absl::Status CheckPermissionsFit(Auth* auth, const auth::v1::SavedRights& permissions);
// Adds what the cluster lacks, and may be repeated. Returns the number of tokens that were left
// out, because they or the credentials that made them are revoked in this cluster.
absl::StatusOr<uint64_t> RestorePermissions(Auth* auth, const auth::v1::SavedRights& permissions);

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_SAVED_PERMISSIONS_H_
