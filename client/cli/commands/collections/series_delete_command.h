// The command `metrics delete`.
//
// It returns its exit code. command_table_collection.cc describes it.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_SERIES_DELETE_COMMAND_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_SERIES_DELETE_COMMAND_H_

#include "client/cli/context/context.h"

namespace rasputin::client {

int MetricsDelete(const Context& context);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_SERIES_DELETE_COMMAND_H_
