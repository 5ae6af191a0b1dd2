// The command `cluster settings`, which lists or changes the settings of the cluster.
//
// The server knows their names and values. The function returns the exit code.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_CLUSTER_SETTINGS_COMMAND_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_CLUSTER_SETTINGS_COMMAND_H_

#include "client/cli/context/context.h"

namespace rasputin::client {

int ClusterSettings(const Context& context);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_CLUSTER_SETTINGS_COMMAND_H_
