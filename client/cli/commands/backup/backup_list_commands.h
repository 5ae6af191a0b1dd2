// The commands `backups ls` and `backups forget`, about the backups that a cluster knows.
//
// They touch no files of a backup. Each returns the program's exit code.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_BACKUP_BACKUP_LIST_COMMANDS_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_BACKUP_BACKUP_LIST_COMMANDS_H_

#include "client/cli/context/context.h"

namespace rasputin::client {

int BackupsLs(const Context& context);
int BackupsForget(const Context& context);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_BACKUP_BACKUP_LIST_COMMANDS_H_
