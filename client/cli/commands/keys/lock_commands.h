// The commands `lock` and `elect`, which hold a lock of client/recipes.
//
// Each returns its exit code, or that of the program that it ran. command_table_key.cc describes
// them.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_LOCK_COMMANDS_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_LOCK_COMMANDS_H_

#include "client/cli/context/context.h"

namespace rasputin::client {

int HoldLock(const Context& context);
int Elect(const Context& context);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_LOCK_COMMANDS_H_
