// The commands that ask the cluster about tokens and certificates.
//
// Each returns an exit code and has written its result or its error.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_SECURITY_CREDENTIAL_COMMANDS_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_SECURITY_CREDENTIAL_COMMANDS_H_

#include "client/cli/context/context.h"

namespace rasputin::client {

int TokenCreate(const Context& context);
int TokenRevoke(const Context& context);
int TokenLs(const Context& context);
int CertsRefuse(const Context& context);
int WhoAmI(const Context& context);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_SECURITY_CREDENTIAL_COMMANDS_H_
