// The commands about users and roles.
//
// Each returns an exit code and has written its result or its error.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_SECURITY_USER_COMMANDS_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_SECURITY_USER_COMMANDS_H_

#include "client/cli/context/context.h"

namespace rasputin::client {

int RoleCreate(const Context& context);
int RoleUpdate(const Context& context);
int RoleDelete(const Context& context);
int RoleLs(const Context& context);
int UserCreate(const Context& context);
int UserUpdate(const Context& context);
int UserDelete(const Context& context);
int UserLs(const Context& context);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_SECURITY_USER_COMMANDS_H_
