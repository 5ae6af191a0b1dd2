// The commands on many keys at once: copy, export, import, and removing what begins with a prefix.
// Each returns an exit code and has written its result or its error.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_BULK_COMMANDS_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_BULK_COMMANDS_H_

#include "client/cli/context/context.h"

namespace rasputin::client {

int KvCopy(const Context& context);
int KvExport(const Context& context);
int KvImport(const Context& context);
// `kv del --prefix`.
int KvDelPrefix(const Context& context);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_KEYS_BULK_COMMANDS_H_
