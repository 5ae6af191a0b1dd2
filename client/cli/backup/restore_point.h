// Chooses the version and the collections of a restore.
//
// A request that does not fit the backup gives FAILED_PRECONDITION. The functions are pure.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_RESTORE_POINT_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_RESTORE_POINT_H_

#include <cstdint>
#include <map>
#include <string>

#include "absl/status/statusor.h"
#include "client/cli/archive/manifest.h"
#include "client/cli/backup/restore.h"

namespace rasputin::client::backup {

// Returns the version that RestoreOptions::at means, if the backup reaches to it.
absl::StatusOr<uint64_t> ChooseCheckpoint(const BackupReader& reader,
                                          const RestoreOptions& options);

// Returns the collections at `result->checkpoint` by their names in the cluster, and notes in
// `result` what is missing.
absl::StatusOr<std::map<std::string, const SavedCollection*>> ChooseCollections(
    const Manifest& manifest, const RestoreOptions& options, Restored* result);

// These return a sentence that says how to restore an entry of Restored::behind or `dropped`.
std::string BehindText(const std::string& name, uint64_t last_checkpoint);
std::string DroppedText(const std::string& name, uint64_t last_checkpoint);

// Returns such a sentence for a collection that was closed at the restore point.
std::string WasClosedText(const std::string& name);

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_RESTORE_POINT_H_
