// Lets one volume create the cluster, once, however many volumes are lost later.
//
// Empty volumes cannot tell a new cluster from a lost one, so a ConfigMap remembers the founder.
// Pod 0 writes a random token to its empty volume, and then into the ConfigMap unless that has one.
// If the two are equal, the volume gets the file FOUNDER, which is the node's --init-permit.
// Another volume has another token. The function may be killed or repeated at any moment. It
// blocks.

#ifndef RASPUTIN_CLIENT_CLI_KUBERNETES_POD_START_H_
#define RASPUTIN_CLIENT_CLI_KUBERNETES_POD_START_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "client/cli/kubernetes/shared_record.h"

namespace rasputin::client::kubernetes {

// Tells whether the node's --storage-dir belongs to a cluster.
bool HasStore(const std::string& storage_dir);

// Prepares the node's --storage-dir, and returns a sentence that says what the node will do. Only
// an empty pod 0 needs an answer from the API server. After an error its node must not start.
absl::StatusOr<std::string> PrepareStart(int64_t ordinal, const std::string& storage_dir,
                                         const AskForRecord& ask);

}  // namespace rasputin::client::kubernetes

#endif  // RASPUTIN_CLIENT_CLI_KUBERNETES_POD_START_H_
