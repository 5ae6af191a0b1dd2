// The clients of one cluster, which all collections of a backup or a restore share.
//
// All of them are thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_CLUSTER_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_CLUSTER_H_

#include "absl/status/status.h"
#include "client/admin.h"
#include "client/cli/backup/backup_client.h"
#include "client/client.h"
#include "client/log.h"
#include "client/objects.h"
#include "client/timeseries.h"

namespace rasputin::client::backup {

struct Cluster {
  explicit Cluster(const ClientOptions& options)
      : client(options),
        admin(options),
        log(options),
        objects(options),
        timeseries(options),
        backups(options) {}

  // Gives FAILED_PRECONDITION if a node is too old to finish a restore. It changes nothing.
  absl::Status CheckNodesForRestore();

  Client client;
  Admin admin;
  Log log;
  Objects objects;
  Timeseries timeseries;
  BackupClient backups;
};

// Returns true if the same call may succeed later.
inline bool MayPassWithTime(const absl::Status& status) {
  return absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status) ||
         absl::IsUnknown(status) || absl::IsAborted(status) || absl::IsResourceExhausted(status) ||
         absl::IsInternal(status);
}

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_CLUSTER_H_
