// Runs the program that a profile names as its `credential_process`.
//
// No shell takes part, since the container image has none. Quotes and backslashes keep words whole.

#ifndef RASPUTIN_CLIENT_CLI_STORAGE_S3_CREDENTIAL_PROCESS_H_
#define RASPUTIN_CLIENT_CLI_STORAGE_S3_CREDENTIAL_PROCESS_H_

#include <string>

#include "absl/status/statusor.h"

namespace rasputin::client::storage {

// Returns what the program prints. It gets no input, and is killed after a minute.
absl::StatusOr<std::string> RunCredentialProcess(const std::string& command);

}  // namespace rasputin::client::storage

#endif  // RASPUTIN_CLIENT_CLI_STORAGE_S3_CREDENTIAL_PROCESS_H_
