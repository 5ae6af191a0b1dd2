// Finds where the folders of a node really lie, and tells a copy of a node from its original.
//
// The file STORE_DIRS and the links in a storage directory lead to other disks. A copy of that
// directory leads to the same ones, and would change the original's data there. So a node that has
// such folders notes its own path in the file ORIGIN. The functions use the file system, and are
// thread-safe.

#ifndef RASPUTIN_SERVER_NODE_STORAGE_NODE_FOLDERS_H_
#define RASPUTIN_SERVER_NODE_STORAGE_NODE_FOLDERS_H_

#include <string>
#include <vector>

#include "absl/status/status.h"

namespace rasputin::server {

// Two names of one directory give the same result, also before it exists.
std::string RealPath(const std::string& directory);
// Returns whether `folder` is `directory` or lies below it, once all links are resolved.
bool LiesWithin(const std::string& folder, const std::string& directory);

// Returns the lines of the file STORE_DIRS.
std::vector<std::string> ReadStoreDirs(const std::string& storage_dir);
// Returns the directories of these stores, each followed by its log/, state/ and state/bulk/.
std::vector<std::string> ListStoreFolders(const std::vector<std::string>& stores);
// Returns whether one of `stores` is `directory`, or holds a copy of the store in it.
bool IsAmongStores(const std::string& directory, const std::vector<std::string>& stores);

// Returns the directory of which `storage_dir` is a copy, if that still holds a store. Otherwise it
// returns an empty string.
std::string FindOriginal(const std::string& storage_dir);
// Returns FAILED_PRECONDITION if the node is a copy, and shares a folder with its original. The
// first of `stores` is the node's --storage-dir.
absl::Status CheckSharesNothingWithOriginal(const std::vector<std::string>& stores);
// Writes the file ORIGIN if the node has a folder elsewhere. STORE_DIRS must be up to date.
absl::Status RecordOrigin(const std::string& storage_dir);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_STORAGE_NODE_FOLDERS_H_
