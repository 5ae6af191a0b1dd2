// The command `store ok-to-stop`, which asks whether the cluster can do without some stores.
//
// It changes nothing. The function returns the exit code.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_CLUSTER_STOP_COMMAND_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_CLUSTER_STOP_COMMAND_H_

#include "client/cli/context/context.h"

namespace rasputin::client {

int StoreOkToStop(const Context& context);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_CLUSTER_STOP_COMMAND_H_
