// The command `range verify`, which compares replicas and waits until wrong ones are replaced.
//
// It returns the program's exit code.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_CLUSTER_VERIFY_COMMAND_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_CLUSTER_VERIFY_COMMAND_H_

#include "client/cli/context/context.h"

namespace rasputin::client {

int RangeVerify(const Context& context);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_CLUSTER_VERIFY_COMMAND_H_
