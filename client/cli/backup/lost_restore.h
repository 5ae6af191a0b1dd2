// Replaces each damaged collection by one with its survivors and the lost items of a backup
// [T-101].
//
// It never writes into a damaged collection, so repeating an interrupted restore begins it anew.
// Errors are as in restore.h. The function blocks.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_LOST_RESTORE_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_LOST_RESTORE_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "client/cli/archive/backup_reader.h"
#include "client/cli/backup/restore.h"
#include "client/client_options.h"

namespace rasputin::client::backup {

struct RestoredLoss {
  std::string name;
  uint64_t checkpoint = 0;  // Its lost items are as of this version.
  uint64_t lost_at = 0;     // This is the version of the recovery.
  std::string set_aside;    // The damaged collection has this name now. A keyspace leaves none.
};

struct RestoredLosses {
  Restored all;  // Its checkpoint is the oldest one, or 0 if nothing is restored.
  std::vector<RestoredLoss> collections;
  uint64_t leases_revoked = 0;
};

// The collections keep their names and options. Changes nothing before it has checked the files and
// all collections. What a collection will lack goes to `on_note` before it opens, because a repeat
// would no longer know.
absl::Status RestoreLost(const ClientOptions& cluster, const BackupReader& reader,
                         const RestoreOptions& options, RestoredLosses* result);

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_LOST_RESTORE_H_
