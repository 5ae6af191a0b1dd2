// The program `rasputin` without its process: arguments in, streams out, exit code back.
//
// Not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_PROGRAM_H_
#define RASPUTIN_CLIENT_CLI_PROGRAM_H_

#include <optional>
#include <string>
#include <vector>

#include "client/cli/context/context.h"

namespace rasputin::client {

// Says which credentials and which tag count if no flag names any.
struct CredentialDefaults {
  // These are RASPUTIN_CERTS_DIR and RASPUTIN_TOKEN_FILE, or "" for each that is not set.
  std::string certs_dir;
  std::string token_file;
  std::optional<std::string> secret_file{};  // RASPUTIN_SECRET_FILE, which may be set but empty.
  std::string machine_secret_file{};  // It counts if nothing else is named, and it can be read.
  std::string tag{};                  // This is RASPUTIN_CLIENT_TAG, or "" if that is not set.
};

// `arguments` without the program's name; `endpoints`: the environment's RASPUTIN_ENDPOINTS, "" if
// it is not set. Returns an ExitCode.
int RunProgram(const std::vector<std::string>& arguments, const std::string& endpoints,
               const Streams& streams, const CredentialDefaults& defaults = {});

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_PROGRAM_H_
