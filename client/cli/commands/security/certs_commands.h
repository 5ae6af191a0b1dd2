// Carries out the commands that make and show certificates. They call no server.
//
// Each function returns the exit code. api/identity/certificate_tree.h writes the files.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_SECURITY_CERTS_COMMANDS_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_SECURITY_CERTS_COMMANDS_H_

#include "client/cli/context/context.h"

namespace rasputin::client {

int CertsCreate(const Context& context);
int CertsNode(const Context& context);
int CertsUser(const Context& context);
int CertsRotate(const Context& context);
int CertsShow(const Context& context);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_SECURITY_CERTS_COMMANDS_H_
