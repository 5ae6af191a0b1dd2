// Writes and checks the files OWNER, by which state/ and state/bulk/ name their store.
//
// Either folder may be a volume of its own, and so may come to lie beside another store's log. A
// folder of an older release has no such file until its first start. The one in log/ is written
// last, and says that the others exist. The functions are thread-safe.

#ifndef RASPUTIN_SERVER_NODE_STORAGE_OWNER_MARKERS_H_
#define RASPUTIN_SERVER_NODE_STORAGE_OWNER_MARKERS_H_

#include <string>

#include "absl/status/status.h"
#include "rasputin/storage/v1/storage.pb.h"
#include "server/node/storage/storage_dir.h"

namespace rasputin::server {

// Returns FAILED_PRECONDITION if a folder names another owner, or its marker cannot be read.
// Returns DATA_LOSS, for kRanWithoutLog, if it has had a start that the log does not know, and
// DATA_LOSS if the log has lost its end. Call it before the engine opens, which deletes unknown
// blob files.
absl::Status CheckOwner(const StorageDir& directory, const storage::v1::StoreManifest& manifest);

// Returns FAILED_PRECONDITION if a folder has lost its marker, as an empty mount point has. What
// the store wrote there would be hidden by the next mount.
absl::Status CheckMarkersAreThere(const StorageDir& directory);

// Call it after the store has opened with these folders. It adds a start to each marker.
absl::Status MarkOwner(const StorageDir& directory, const storage::v1::StoreManifest& manifest);

// Notes in log/NEWEST that the log has reached this segment. Nothing else would miss the last one.
absl::Status MarkNewestSegment(const StorageDir& directory, const std::string& name);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_STORAGE_OWNER_MARKERS_H_
