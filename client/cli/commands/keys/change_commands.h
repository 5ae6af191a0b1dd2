// The commands `watch` and `subscribe`.
//
// Each returns its exit code. command_table_key.cc describes them.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_CHANGE_COMMANDS_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_CHANGE_COMMANDS_H_

#include "client/cli/context/context.h"

namespace rasputin::client {

int Watch(const Context& context);
int Subscribe(const Context& context);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_CHANGE_COMMANDS_H_
