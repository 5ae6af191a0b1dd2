// The commands that make and replace a cluster's secret. They call no server.
//
// Each returns an ExitCode. None shows a secret.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_SECURITY_SECRET_COMMANDS_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_SECURITY_SECRET_COMMANDS_H_

#include "client/cli/context/context.h"

namespace rasputin::client {

int SecretCreate(const Context& context);
// These two work on the file that `context.options.secret_file` names.
int SecretRotate(const Context& context);
int SecretCa(const Context& context);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_SECURITY_SECRET_COMMANDS_H_
