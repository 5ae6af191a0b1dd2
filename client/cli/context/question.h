// Gets the user's consent before a command removes much data.
//
// The user gives --yes, or answers on a terminal. Every command that chooses its victims by a
// prefix, an age or a collection goes through here. The functions are not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_CONTEXT_QUESTION_H_
#define RASPUTIN_CLIENT_CLI_CONTEXT_QUESTION_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/cli/context/context.h"

namespace rasputin::client {

// What a command is about to do.
struct Loss {
  std::string what;          // It follows "this would", as in "remove 20 keys of c for good".
  absl::Status uncounted{};  // This error is the reason why `what` lacks the amount.
};

inline bool MayAsk(const Context& context) {
  return context.streams.in_terminal && context.streams.terminal;
}

// Returns "20 keys", or "the keys" if they could not be counted.
std::string CountedIfKnown(const absl::StatusOr<uint64_t>& count, const std::string& noun);

// Demands --all exactly if an operand is empty, and so stands for all of `things`. An unset
// variable looks the same, and a script has --yes in any case.
absl::Status CheckAll(const Context& context, bool has_empty_operand, const std::string& things);

// Returns nothing if the command may go on, and otherwise its exit code. `measure` may take long,
// so it is not called if the user has given --yes.
std::optional<int> Confirm(const Context& context, const std::function<Loss()>& measure);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_CONTEXT_QUESTION_H_
