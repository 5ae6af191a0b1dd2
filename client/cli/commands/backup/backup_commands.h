// The commands `backup`, `verify-backup`, `restore` and `collection open`.
//
// Each returns its exit code. client/cli/backup does the work.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_BACKUP_BACKUP_COMMANDS_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_BACKUP_BACKUP_COMMANDS_H_

#include "client/cli/context/context.h"

namespace rasputin::client {

int Backup(const Context& context);
int VerifyBackup(const Context& context);
int Restore(const Context& context);
int CollectionOpen(const Context& context);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_BACKUP_BACKUP_COMMANDS_H_
