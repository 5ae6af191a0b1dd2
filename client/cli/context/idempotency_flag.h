// Reads the flag --idempotency-key, which several commands that write share.
//
// The node checks the length of the key. The function is pure, and its error is one sentence for
// the user.

#ifndef RASPUTIN_CLIENT_CLI_CONTEXT_IDEMPOTENCY_FLAG_H_
#define RASPUTIN_CLIENT_CLI_CONTEXT_IDEMPOTENCY_FLAG_H_

#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/cli/output/output.h"
#include "client/cli/syntax/command_line.h"

namespace rasputin::client {

// Returns "" without the flag. An empty key, as of a variable that is not set, protects nothing.
inline absl::StatusOr<std::string> IdempotencyKeyFlag(const CommandLine& line) {
  const std::string key = line.Text("idempotency-key");
  if (!line.Has("idempotency-key") || (!key.empty() && IsUtf8(key))) return key;
  return absl::InvalidArgumentError(
      "flag --idempotency-key must be a text in UTF-8 that is not empty, like shop/sale/17");
}

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_CONTEXT_IDEMPOTENCY_FLAG_H_
