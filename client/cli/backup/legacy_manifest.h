// Prepares the manifest of a backup of an earlier format, so that a follower can continue it.
//
// client/cli/archive/legacy_format.h reads the files of such a backup. The function blocks.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_LEGACY_MANIFEST_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_LEGACY_MANIFEST_H_

#include "absl/status/status.h"
#include "client/cli/archive/archive.h"
#include "client/cli/archive/manifest.h"
#include "client/cli/backup/source.h"

namespace rasputin::client::backup {

// Adds what its format has left out. Gives FAILED_PRECONDITION if it names no cluster, and its
// collections are not those of the source. A manifest of the present format stays as it is.
absl::Status AdoptLegacyManifest(Source* source, Archive* archive, Manifest* manifest);

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_LEGACY_MANIFEST_H_
