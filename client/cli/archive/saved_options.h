// The options that a saved collection had at each restore point.
//
// Options have no versions in the cluster, so a follower notes when it first sees a change. The
// functions keep no state.

#ifndef RASPUTIN_CLIENT_CLI_ARCHIVE_SAVED_OPTIONS_H_
#define RASPUTIN_CLIENT_CLI_ARCHIVE_SAVED_OPTIONS_H_

#include <cstdint>

#include "client/cli/archive/manifest.h"
#include "rasputin/type/v1/collection.pb.h"

namespace rasputin::client::backup {

// Replaces the saved collection by a newer description. If that has other options, the former ones
// stay for the restore points from `first_mark` to `until`. The last 100 changes are kept.
void NoteCollection(const type::v1::Collection& collection, uint64_t first_checkpoint,
                    uint64_t until, SavedCollection* saved);

// Returns the oldest options that the backup has from this restore point on.
const type::v1::CollectionOptions& OptionsAt(const SavedCollection& saved, uint64_t checkpoint);

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_ARCHIVE_SAVED_OPTIONS_H_
