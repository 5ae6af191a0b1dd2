// The commands `txn` and `snapshot`.
//
// Each returns its exit code. command_table_key.cc describes them.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_TXN_COMMANDS_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_TXN_COMMANDS_H_

#include "client/cli/context/context.h"

namespace rasputin::client {

int Txn(const Context& context);
int TakeSnapshot(const Context& context);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_TXN_COMMANDS_H_
