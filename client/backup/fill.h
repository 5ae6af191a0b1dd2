// Fills the ranges that `rasputind recover` has made anew, from a backup of the same cluster.
//
// It writes no key outside of them, and leaves what was written since the loss. Repeating an
// interrupted fill finishes it. Errors are as in restore.h. The function blocks.

#ifndef RASPUTIN_CLIENT_BACKUP_FILL_H_
#define RASPUTIN_CLIENT_BACKUP_FILL_H_

#include <string>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "client/backup/restore.h"
#include "client/client_options.h"
#include "rasputin/type/v1/collection.pb.h"

namespace rasputin::client::backup {

// Returns whether an entry of the list of backups keeps a fill from being repeated.
bool IsNoteOfFill(absl::string_view listed_name);

// Ends the note of an unfinished restore. After a fill of time series, it gives the levels their
// times back, and leaves a note that refuses any further fill.
type::v1::CollectionOptions OptionsAfterFill(type::v1::CollectionOptions options);

// `loss_path` names a copy of the file LOST.json. Options that rename a collection or concern its
// settings are ignored. Changes nothing before it has checked the files and all collections.
absl::Status Fill(const ClientOptions& cluster, const BackupReader& reader,
                  const RestoreOptions& options, const std::string& loss_path, Restored* result);

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_BACKUP_FILL_H_
