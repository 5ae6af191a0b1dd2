// Saves collections of one moment in a folder, and can go on to record their changes [T-27].
//
// A backup uses only the public calls. Only one process writes to a folder at a time. Errors are
// those of the client, of file.h, and FAILED_PRECONDITION for a folder that must not be used.

#ifndef RASPUTIN_CLIENT_BACKUP_BACKUP_H_
#define RASPUTIN_CLIENT_BACKUP_BACKUP_H_

#include "absl/status/statusor.h"
#include "client/backup/backup_options.h"
#include "client/backup/manifest.h"
#include "client/client.h"

namespace rasputin::client::backup {

// Returns the final manifest. After an error, the folder is as good as the last mark that was
// reported. If there was none, it holds no backup. A stop before the first mark gives CANCELLED.
absl::StatusOr<Manifest> BackUp(const ClientOptions& cluster, const BackupOptions& options);

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_BACKUP_BACKUP_H_
