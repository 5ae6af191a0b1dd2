// The commands `etcd import`, `etcd export` and `etcd delete`.
//
// Each returns its exit code. client/cli/etcd does the work of the first two.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_ETCD_ETCD_COMMANDS_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_ETCD_ETCD_COMMANDS_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "client/cli/context/context.h"

namespace rasputin::client {

int EtcdImport(const Context& context);
int EtcdExport(const Context& context);
int EtcdDelete(const Context& context);

// Explains an error of a file, of etcd or of the cluster, and returns its exit code.
int FailTransfer(const Context& context, const absl::Status& error, bool mutation);
// Returns a phrase that counts what an import or export has moved.
std::string ContentText(uint64_t keys, uint64_t leases, uint64_t revision, uint64_t users,
                        uint64_t roles);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_ETCD_ETCD_COMMANDS_H_
