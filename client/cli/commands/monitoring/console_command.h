// Is the command `rasputin console`, which serves a node's console on this machine's loopback.
//
// It reads through gRPC with the user's credentials, so it shows the keys that the HTTP port of a
// node with TLS hides. It runs until a signal comes, and returns an exit code.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_MONITORING_CONSOLE_COMMAND_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_MONITORING_CONSOLE_COMMAND_H_

#include "client/cli/context/context.h"

namespace rasputin::client {

int ServeConsole(const Context& context);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_MONITORING_CONSOLE_COMMAND_H_
