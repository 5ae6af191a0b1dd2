// What the commands of all types share for leader-only acknowledgements: --durability and the note.
//
// Errors are one sentence for the user, with the code INVALID_ARGUMENT. There is no state.

#ifndef RASPUTIN_CLIENT_CLI_CONTEXT_ASYNC_FLAGS_H_
#define RASPUTIN_CLIENT_CLI_CONTEXT_ASYNC_FLAGS_H_

#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "client/cli/syntax/command_line.h"
#include "rasputin/type/v1/request.pb.h"

namespace rasputin::client {

inline constexpr char kEarlyNote[] =
    "answered early: the write is lost if its leader fails before a quorum has it";

// Returns DURABILITY_UNSPECIFIED if the flag is not given.
inline absl::StatusOr<type::v1::Durability> DurabilityFlag(const CommandLine& line) {
  if (!line.Has("durability")) return type::v1::DURABILITY_UNSPECIFIED;
  const std::string word =
      absl::AsciiStrToLower(absl::StripAsciiWhitespace(line.Text("durability")));
  if (word == "quorum") return type::v1::DURABILITY_QUORUM;
  if (word == "async") return type::v1::DURABILITY_ASYNC;
  return absl::InvalidArgumentError("--durability must be quorum or async");
}

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_CONTEXT_ASYNC_FLAGS_H_
