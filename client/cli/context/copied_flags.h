// Completes a command that the program suggests, so that the user can copy it into a shell.
//
// The functions are pure.

#ifndef RASPUTIN_CLIENT_CLI_CONTEXT_COPIED_FLAGS_H_
#define RASPUTIN_CLIENT_CLI_CONTEXT_COPIED_FLAGS_H_

#include <string>

#include "client/cli/syntax/command_line.h"

namespace rasputin::client {

// Returns the text as one word for a shell.
std::string ShellWord(const std::string& text);
// Returns the flags that say how to reach the cluster, each behind a blank. What the environment
// says holds for a copied command too.
std::string FlagsToCopy(const CommandLine& line);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_CONTEXT_COPIED_FLAGS_H_
