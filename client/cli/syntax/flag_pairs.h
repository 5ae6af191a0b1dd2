// Refuses a flag that would have no effect without another flag, or beside one.
//
// Commands check the pairs that depend on operands or values themselves. The function is pure.

#ifndef RASPUTIN_CLIENT_CLI_SYNTAX_FLAG_PAIRS_H_
#define RASPUTIN_CLIENT_CLI_SYNTAX_FLAG_PAIRS_H_

#include "absl/status/status.h"
#include "client/cli/syntax/command_line.h"

namespace rasputin::client {

// The line must have a command.
absl::Status CheckFlagPairs(const CommandLine& line);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_SYNTAX_FLAG_PAIRS_H_
