// A file of settings, `name = value`, as people and their programs save it.
//
// Reads UTF-8 and UTF-16, with and without a byte order mark, and any line ends. Not responsible
// for what the names and values mean. Errors are one sentence that names the file, and the line if
// there is one. Thread-safe.

#ifndef RASPUTIN_SERVER_OS_FLAGS_CONFIG_FILE_H_
#define RASPUTIN_SERVER_OS_FLAGS_CONFIG_FILE_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace rasputin::server {

struct Setting {
  std::string name;   // As it stands there.
  std::string value;  // To the end of the line: maybe with quotes and a comment; any bytes.
  int line = 0;       // From 1.
};

// INVALID_ARGUMENT: it cannot be read, or is no such file.
absl::StatusOr<std::vector<Setting>> ReadSettings(const std::string& path);

// The lines of a text: decoded if its first bytes say that it is UTF-16, otherwise as they are.
std::vector<std::string> LinesOf(absl::string_view bytes);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_OS_FLAGS_CONFIG_FILE_H_
