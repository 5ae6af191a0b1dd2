// Finds all stores of a node from its --storage-dir, by what the directories hold.
//
// The functions read files and change none. They are thread-safe.

#ifndef RASPUTIN_SERVER_NODE_RECOVERY_NODE_DIRECTORIES_H_
#define RASPUTIN_SERVER_NODE_RECOVERY_NODE_DIRECTORIES_H_

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "server/node/storage/storage_dir.h"

namespace rasputin::server {

// Returns `storage_dir`, followed by the directories of further stores. Those are its folders
// store-K and the lines of its file STORE_DIRS, unless they are missing or have no store.
std::vector<std::string> ListStoreDirectories(const std::string& storage_dir);

// Returns the ids of the stores in those directories, and of those that they are replacing.
std::set<uint64_t> ListPresentStores(const std::string& storage_dir);

// Returns whether each further store that the cluster last listed for the node is present. It
// returns false if there is no such list.
bool HasAllListedStores(const std::string& storage_dir);

// Returns how many stores the cluster last listed for the node of which this is the first store.
// For the directory of a further store it returns 1.
size_t CountListedStoresOfNode(const StorageDir& directory);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_RECOVERY_NODE_DIRECTORIES_H_
