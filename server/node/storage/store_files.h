// Tells a store's own entries of log/, state/ and state/bulk/ from those of other programs.
//
// Each of these folders may be a volume that is shared, so nothing else is moved or deleted there.
// The functions are thread-safe.

#ifndef RASPUTIN_SERVER_NODE_STORAGE_STORE_FILES_H_
#define RASPUTIN_SERVER_NODE_STORAGE_STORE_FILES_H_

#include <string>

#include "absl/status/status.h"

namespace rasputin::server {

// `folder` is the path of one of the three folders, without a final slash.
bool IsStoreFile(const std::string& folder, const std::string& name);

// Returns whether an entry is one that a volume keeps from store to store.
bool OutlivesStore(const std::string& name);

// Returns FAILED_PRECONDITION if state/ has an entry of neither kind. No new engine begins there.
absl::Status CheckStateIsUnshared(const std::string& storage_dir);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_STORAGE_STORE_FILES_H_
