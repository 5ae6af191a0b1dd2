// Copies the keys, with their revisions, the leases and the users of etcd into a keyspace.
//
// The keyspace must never have been written, or be left by an import that failed. It refuses etcd's
// calls until an import succeeds. Errors are those of the client, CANCELLED after `should_stop`,
// DATA_LOSS for a damaged file, and FAILED_PRECONDITION for all else that concerns the source.
// README.md has the design. The functions block.

#ifndef RASPUTIN_CLIENT_CLI_ETCD_IMPORT_H_
#define RASPUTIN_CLIENT_CLI_ETCD_IMPORT_H_

#include <string>

#include "absl/status/status.h"
#include "client/cli/etcd/etcd_link.h"
#include "client/cli/etcd/import_options.h"
#include "client/client_options.h"

namespace rasputin::client::etcd {

// Without `follow`, it fails if a key without a lease changes meanwhile. Those with a lease may,
// because leases run out even when all programs are stopped.
absl::Status ImportRunningEtcd(EtcdLink* link, const ClientOptions& cluster,
                               const ImportOptions& options, Imported* result);

// Checks the whole file, and whether it fits the keyspace, before it changes anything.
absl::Status ImportSnapshot(const std::string& path, const ClientOptions& cluster,
                            const ImportOptions& options, Imported* result);

}  // namespace rasputin::client::etcd

#endif  // RASPUTIN_CLIENT_CLI_ETCD_IMPORT_H_
