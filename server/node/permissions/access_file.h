// Reads and writes the file ACCESS, in which a node keeps its copy of the permissions.
//
// The file holds a CRC-32C of four bytes, little-endian, and then a storage.v1.AccessFile. Only its
// owner can read it. The functions block, and only one thread may use them for a folder at a time.

#ifndef RASPUTIN_SERVER_NODE_PERMISSIONS_ACCESS_FILE_H_
#define RASPUTIN_SERVER_NODE_PERMISSIONS_ACCESS_FILE_H_

#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "rasputin/storage/v1/access.pb.h"

namespace rasputin::server {

struct SavedRights {
  storage::v1::AccessFile file;
  bool outdated = false;  // See MarkAccessFileOutdated.
};

// Returns NOT_FOUND if there is no file, and DATA_LOSS if it is damaged or cannot be read.
absl::StatusOr<SavedRights> ReadAccessFile(const std::string& folder);
// Replaces the file atomically and durably.
absl::Status WriteAccessFile(const std::string& folder, const storage::v1::AccessFile& file);
// Notes until the next write that newer permissions exist. It renames the file to ACCESS.outdated,
// which works on a full disk too.
absl::Status MarkAccessFileOutdated(const std::string& folder);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_PERMISSIONS_ACCESS_FILE_H_
