// The commands of the group `client-lease`.
//
// Each returns its exit code. command_table_key.cc describes them.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_CLIENT_LEASE_COMMANDS_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_CLIENT_LEASE_COMMANDS_H_

#include "client/cli/context/context.h"

namespace rasputin::client {

int ClientLeaseGrant(const Context& context);
int ClientLeaseKeepAlive(const Context& context);
int ClientLeaseRevoke(const Context& context);
int ClientLeaseGet(const Context& context);
int ClientLeaseLs(const Context& context);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_CLIENT_LEASE_COMMANDS_H_
