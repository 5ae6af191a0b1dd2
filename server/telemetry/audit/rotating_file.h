// Appends lines to a file of bounded size, and keeps its three predecessors as PATH.1 to PATH.3.
//
// Each call opens the file anew, so an operator may move or delete it at any time. The function
// blocks, and only one thread at a time may call it for a path.

#ifndef RASPUTIN_SERVER_TELEMETRY_AUDIT_ROTATING_FILE_H_
#define RASPUTIN_SERVER_TELEMETRY_AUDIT_ROTATING_FILE_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"

namespace rasputin::server {

// `lines` must end with a newline. They are durable on success, and are cut off again on failure.
absl::Status AppendRotating(const std::string& path, uint64_t file_bytes_max,
                            absl::string_view lines);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_TELEMETRY_AUDIT_ROTATING_FILE_H_
