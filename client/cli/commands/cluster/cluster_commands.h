// The commands on the cluster as a whole.
//
// Each returns an exit code, and has written its result or its error.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_CLUSTER_CLUSTER_COMMANDS_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_CLUSTER_CLUSTER_COMMANDS_H_

#include "client/cli/context/context.h"

namespace rasputin::client {

int ClusterInit(const Context& context);
int ClusterStatus(const Context& context);
int ClusterUpgrade(const Context& context);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_CLUSTER_CLUSTER_COMMANDS_H_
