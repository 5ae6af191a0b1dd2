// The commands of `rasputin`, with their flags, as the user sees them.
//
// It holds data only. command_topics.h says where the rows are, and program.cc names the function
// that carries out each command.

#ifndef RASPUTIN_CLIENT_CLI_SYNTAX_COMMAND_TABLE_H_
#define RASPUTIN_CLIENT_CLI_SYNTAX_COMMAND_TABLE_H_

#include "client/cli/syntax/command_line.h"

namespace rasputin::client {

const CommandTable& Commands();

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_SYNTAX_COMMAND_TABLE_H_
