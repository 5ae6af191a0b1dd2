// Gives a keyspace that is being loaded the users and roles of a running etcd, or says that it
// leaves them out.
//
// Only a snapshot has the hashes of the passwords, so the mirror downloads one whenever the users
// have changed. Errors are those of import.h. Calls block, and the class is not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_ETCD_USER_MIRROR_H_
#define RASPUTIN_CLIENT_CLI_ETCD_USER_MIRROR_H_

#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "api/etcd_snapshot/snapshot_reader.h"
#include "client/cli/etcd/etcd_source.h"
#include "client/cli/etcd/import_options.h"
#include "client/cli/etcd/import_target.h"

namespace rasputin::client::etcd {

// Returns the users of a snapshot as parts for ImportTarget::ReplaceUsers, and counts them.
absl::StatusOr<std::vector<keyspace::v1::Users>> ReadUsersOfSnapshot(
    api::etcd::SnapshotReader* reader, Imported* result);
// Notes that the options leave users out. Without `counts`, etcd has not told their number.
void NoteUsersLeftOut(const std::optional<EtcdSource::UserCounts>& counts, bool authenticates,
                      const ImportOptions& options, const ImportTarget& target);

class UserMirror {
 public:
  UserMirror(EtcdSource* source, ImportTarget* target, const ImportOptions* options,
             Imported* result)
      : source_(source), target_(target), options_(options), result_(result) {}

  // Reads the users if they have changed. It does not change the keyspace. An etcd that cannot tell
  // whether they have changed is read again only if this is the `last` time.
  absl::Status Read(bool last);
  // Stores what Read has found.
  absl::Status Store();

 private:
  absl::StatusOr<std::vector<keyspace::v1::Users>> Download();

  EtcdSource* const source_;
  ImportTarget* const target_;
  const ImportOptions* const options_;
  Imported* const result_;
  std::optional<EtcdSource::Authentication> read_;  // etcd said this before the last reading.
  std::optional<std::vector<keyspace::v1::Users>> unstored_;
  bool has_stored_ = false;
};

}  // namespace rasputin::client::etcd

#endif  // RASPUTIN_CLIENT_CLI_ETCD_USER_MIRROR_H_
