// Finds all stores of a node from its directories, by what the directories hold.
//
// The functions read files and change none. They are thread-safe.

#ifndef RASPUTIN_SERVER_NODE_RECOVERY_NODE_DIRECTORIES_H_
#define RASPUTIN_SERVER_NODE_RECOVERY_NODE_DIRECTORIES_H_

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "server/node/storage/storage_dir.h"

namespace rasputin::server {

// Returns the directories that an offline command takes: the `given` ones, of which the first is
// the node's --storage-dir, and its folders store-K. A given target of a link is no store itself.
//
// A copy of a directory still names the original's other disks, and its links lead there. So this
// follows neither. It returns FAILED_PRECONDITION if that would leave out a part of the node.
absl::StatusOr<std::vector<std::string>> ChooseStoreDirectories(
    const std::vector<std::string>& given);

// Returns the ids of the stores in `storage_dir`, in its folders store-K and in the directories of
// its file STORE_DIRS, and the ids of those that they are replacing.
std::set<uint64_t> ListPresentStores(const std::string& storage_dir);

// Returns whether each further store that the cluster last listed for the node is present. It
// returns false if there is no such list.
bool HasAllListedStores(const std::string& storage_dir);

// Returns how many stores the cluster last listed for the node of which this is the first store.
// For the directory of a further store it returns 1.
size_t CountListedStoresOfNode(const StorageDir& directory);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_RECOVERY_NODE_DIRECTORIES_H_
