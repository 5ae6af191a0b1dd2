// Remembers that a store was secured, and by which secrets.
//
// The file SECURED in the storage directory has the fingerprint of one secret on each line. It is
// empty for a store with --certs-dir. The functions block, and only one thread may write the mark
// of a directory at a time.

#ifndef RASPUTIN_SERVER_NODE_STORAGE_SECURITY_MARK_H_
#define RASPUTIN_SERVER_NODE_STORAGE_SECURITY_MARK_H_

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace rasputin::server {

// Returns the fingerprints, or NOT_FOUND if the store was never secured.
absl::StatusOr<std::vector<std::string>> ReadSecurityMark(const std::string& storage_dir);
// Replaces the mark durably.
absl::Status WriteSecurityMark(const std::string& storage_dir,
                               const std::vector<std::string>& fingerprints);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_STORAGE_SECURITY_MARK_H_
