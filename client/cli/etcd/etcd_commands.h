// The commands `etcd import`, `etcd export` and `etcd delete`.
//
// Each returns its exit code. client/etcd does the work of the first two.

#ifndef RASPUTIN_CLIENT_CLI_ETCD_ETCD_COMMANDS_H_
#define RASPUTIN_CLIENT_CLI_ETCD_ETCD_COMMANDS_H_

#include "client/cli/context/context.h"

namespace rasputin::client {

int EtcdImport(const Context& context);
int EtcdExport(const Context& context);
int EtcdDelete(const Context& context);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_ETCD_ETCD_COMMANDS_H_
