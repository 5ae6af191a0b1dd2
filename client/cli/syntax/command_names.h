// Finds commands and flags in a table by what was typed, and says what a wrong name may have meant.
//
// The parser, the help and the completion share these functions, which are pure. Their results
// point into the table.

#ifndef RASPUTIN_CLIENT_CLI_SYNTAX_COMMAND_NAMES_H_
#define RASPUTIN_CLIENT_CLI_SYNTAX_COMMAND_NAMES_H_

#include <cstddef>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "client/cli/syntax/command_line.h"

namespace rasputin::client {

struct NamedCommand {
  const CommandRow* command = nullptr;  // It is null if the words name none.
  const AliasRow* alias = nullptr;      // It is null if they are the command's own name.
  size_t words = 0;                     // The name has this many words, and operands follow.
};

// Finds the command whose name or alias the words begin with.
NamedCommand FindCommand(const CommandTable& table, const std::vector<std::string>& words);
// Returns the words that may follow `words` in the name of a command, each once.
std::vector<std::string> NextWords(const CommandTable& table, const std::vector<std::string>& words,
                                   bool with_aliases);
// Tells whether `name` is `topic` or begins with its words. Every name belongs to the topic "".
bool BelongsTo(absl::string_view name, absl::string_view topic);

const FlagRow* FindFlag(const std::vector<FlagRow>& flags, absl::string_view name);
// Prefers the flag of `command`, which may be null, but knows those of all commands.
const FlagRow* FindFlagOfAny(const CommandTable& table, const CommandRow* command,
                             absl::string_view name);

// These three end an error message. Each begins with "; ". `flag` has its dashes.
std::string SeeHelp(const CommandTable& table, const CommandRow* command);
std::string AdviceOnCommand(const CommandTable& table, const std::vector<std::string>& words);
std::string AdviceOnFlag(const CommandTable& table, const CommandRow* command,
                         absl::string_view flag);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_SYNTAX_COMMAND_NAMES_H_
