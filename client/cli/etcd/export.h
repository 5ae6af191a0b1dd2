// Exports a keyspace as a snapshot of etcd, while it serves.
//
// The keys are those of one revision, and etcd goes on far above it [E-16]. The keyspace's own
// users and roles come along, which needs `admin`. Errors are those of the client and of
// client/cli/etcd/local_file.h. The function blocks.

#ifndef RASPUTIN_CLIENT_CLI_ETCD_EXPORT_H_
#define RASPUTIN_CLIENT_CLI_ETCD_EXPORT_H_

#include <cstdint>
#include <functional>
#include <string>

#include "absl/status/statusor.h"
#include "client/client_options.h"

namespace rasputin::client::etcd {

struct Exported {
  uint64_t revision = 0;  // The keys are those of this revision.
  uint64_t keys = 0;
  uint64_t leases = 0;
  uint64_t users = 0;
  uint64_t roles = 0;
  bool authenticates = false;
};

// The file must not exist, and appears as a whole. Meanwhile its folder needs room for a second
// copy of the keys. `on_keys` is told how many have been read, and may end the export with an
// error.
absl::StatusOr<Exported> Export(const ClientOptions& cluster, const std::string& name,
                                const std::string& path,
                                const std::function<absl::Status(uint64_t)>& on_keys);

}  // namespace rasputin::client::etcd

#endif  // RASPUTIN_CLIENT_CLI_ETCD_EXPORT_H_
