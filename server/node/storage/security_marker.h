// Remembers that a store was secured, and by which secrets.
//
// The file SECURED in the storage directory has the fingerprint of one secret on each line. The
// functions block, and only one thread may write the marker of a directory at a time.

#ifndef RASPUTIN_SERVER_NODE_STORAGE_SECURITY_MARKER_H_
#define RASPUTIN_SERVER_NODE_STORAGE_SECURITY_MARKER_H_

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace rasputin::server {

// A store with --certs-dir has this word in the place of a fingerprint, so no secret fits it.
inline constexpr char kMarkerOfCertificates[] = "certificates";

// Returns the fingerprints, or NOT_FOUND if the store was never secured. There are none if only
// its copy of the permissions tells that its cluster was secured.
absl::StatusOr<std::vector<std::string>> ReadSecurityMarker(const std::string& storage_dir);
// Replaces the marker durably.
absl::Status WriteSecurityMarker(const std::string& storage_dir,
                                 const std::vector<std::string>& fingerprints);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_STORAGE_SECURITY_MARKER_H_
