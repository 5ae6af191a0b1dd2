// The command that gives an application all that it needs: role, user, and token or certificate.
//
// It checks everything before its first change, and each change leaves a state from which the same
// command goes on. It never alters the grants of a role or user that exists.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_SECURITY_CREDENTIAL_CREATE_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_SECURITY_CREDENTIAL_CREATE_H_

#include "client/cli/context/context.h"

namespace rasputin::client {

// Returns an exit code, and has written its result or its error.
int CredentialCreate(const Context& context);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_SECURITY_CREDENTIAL_CREATE_H_
