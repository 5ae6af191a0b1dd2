// The commands `store withdraw` and `store audit`.
//
// Both return the program's exit code.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_CLUSTER_WITHDRAW_COMMANDS_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_CLUSTER_WITHDRAW_COMMANDS_H_

#include "client/cli/context/context.h"

namespace rasputin::client {

// Makes all stores withdraw the lease promises that they gave to a store that is proved dead.
int StoreWithdraw(const Context& context);

// Prints the audit log of each store, which records such interventions of operators.
int StoreAudit(const Context& context);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_CLUSTER_WITHDRAW_COMMANDS_H_
