// The commands of the group `object`.
//
// Each returns its exit code. command_table_collection.cc describes them.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_OBJECT_COMMANDS_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_OBJECT_COMMANDS_H_

#include "client/cli/context/context.h"

namespace rasputin::client {

int ObjectPut(const Context& context);
int ObjectGet(const Context& context);
int ObjectStat(const Context& context);
int ObjectRm(const Context& context);
int ObjectLs(const Context& context);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_OBJECT_COMMANDS_H_
