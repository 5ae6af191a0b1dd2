// Saves collections of one moment in an archive, and can go on to record their changes [T-27].
//
// A backup uses only the public calls. Only one process writes to an archive at a time. Errors are
// those of the client, of archive.h, and FAILED_PRECONDITION for an archive that must not be used.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_BACKUP_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_BACKUP_H_

#include "absl/status/statusor.h"
#include "client/cli/archive/archive.h"
#include "client/cli/archive/backup_reader.h"
#include "client/cli/backup/backup_options.h"
#include "client/client_options.h"

namespace rasputin::client::backup {

struct BackedUp {
  Manifest manifest;
  Amounts amounts;  // A followed backup leaves them out.
};

// Refuses a cluster that is too old, and must come before BackUp. If the backup has a window, it
// waits until the cluster answers, because such a service may well start first.
absl::Status AwaitCluster(const ClientOptions& cluster, const BackupOptions& options);

// After an error, the archive is as good as the last mark that was reported. If there was none, it
// holds no backup. A stop before the first checkpoint gives CANCELLED.
absl::StatusOr<BackedUp> BackUp(const ClientOptions& cluster, const BackupOptions& options,
                                Archive* archive);

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_BACKUP_H_
