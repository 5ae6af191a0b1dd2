// Finds the damaged collections of a cluster, and the state of each in a backup [T-102].
//
// A backup that does not fit gives FAILED_PRECONDITION. Nothing is changed. The functions block.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_LOST_CHOICE_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_LOST_CHOICE_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/cli/archive/backup_reader.h"
#include "client/cli/backup/cluster.h"
#include "client/cli/backup/restore.h"
#include "rasputin/type/v1/collection.pb.h"

namespace rasputin::client::backup {

struct LostCollection {
  bool is_keyspace() const { return live.type() == type::v1::COLLECTION_TYPE_ETCD; }

  // For a keyspace, this may be the closed one of an interrupted attempt.
  type::v1::Collection live;
  uint64_t id = 0;       // The collection had this id at its loss.
  uint64_t lost_at = 0;  // This is the version of the recovery.
  std::string target;    // The new collection has this name while it is closed.
  // This is the entry of the backup, with the live name and options.
  SavedCollection saved;
  uint64_t checkpoint = 0;
};

// Returns the collections that the backup can restore. Adds the others to `result->left_out`, and
// marks it as incomplete. Right after a recovery, it waits until the cluster has noticed the loss.
absl::StatusOr<std::vector<LostCollection>> ChooseLost(Cluster* cluster, const BackupReader& reader,
                                                       const RestoreOptions& options,
                                                       Restored* result);

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_LOST_CHOICE_H_
