// The commands `log append`, `read`, `trim`, `describe`, `ls` and `set-position`.
//
// Each returns its exit code. command_table_key.cc describes them.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_LOG_COMMANDS_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_LOG_COMMANDS_H_

#include "client/cli/context/context.h"

namespace rasputin::client {

int LogAppend(const Context& context);
int LogRead(const Context& context);
int LogTrim(const Context& context);
int LogDescribe(const Context& context);
int LogList(const Context& context);
int LogSetPosition(const Context& context);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_LOG_COMMANDS_H_
