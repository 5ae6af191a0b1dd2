// Decides which stores a node runs, from its flags and from what its directories hold.
//
// A store that the flags no longer ask for may have the deciding votes of ranges. So it keeps
// running until the cluster has emptied it, and a start that would leave it out is refused. The
// file STORE_DIRS in the first directory says that the node has had further stores, and lists those
// of --store-dirs. The functions use the file system, and are not thread-safe.

#ifndef RASPUTIN_SERVER_NODE_SUPERVISOR_STORE_LAYOUT_H_
#define RASPUTIN_SERVER_NODE_SUPERVISOR_STORE_LAYOUT_H_

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "server/os/flags/flags.h"

namespace rasputin::server {

// Returns the flags of each store, ordered by number. A single store has those of the node. An
// error is one sentence for the user. Nothing is written.
absl::StatusOr<std::vector<Flags>> LayOutStores(const Flags& node);

// Writes the files STORE_DIRS and ORIGIN. Call it before a further store starts.
absl::Status RecordStoreDirs(const Flags& node);

// Returns whether the directory has a store, even a damaged or half deleted one.
bool HoldsStore(const std::string& directory);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_SUPERVISOR_STORE_LAYOUT_H_
