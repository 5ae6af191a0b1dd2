// Fills the ranges that `rasputind recover` has made anew, from a backup of the same cluster.
//
// It writes no key outside of them, and leaves what was written since the loss. Repeating an
// interrupted fill finishes it. Errors are as in restore.h. The function blocks.

#ifndef RASPUTIN_CLIENT_BACKUP_FILL_H_
#define RASPUTIN_CLIENT_BACKUP_FILL_H_

#include <string>

#include "absl/status/status.h"
#include "client/backup/restore.h"
#include "client/client_options.h"
#include "rasputin/type/v1/collection.pb.h"

namespace rasputin::client::backup {

// Removes the note of a restore, and gives the levels the times that an unfinished fill has noted.
type::v1::CollectionOptions OptionsBeforeFill(type::v1::CollectionOptions options);

// `loss_path` names a copy of the file LOST.json. Options that rename a collection or concern its
// settings are ignored. Changes nothing before it has checked the files and all collections.
absl::Status Fill(const ClientOptions& cluster, const BackupReader& reader,
                  const RestoreOptions& options, const std::string& loss_path, Restored* result);

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_BACKUP_FILL_H_
