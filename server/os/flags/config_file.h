// A file of settings, `name = value`, as people and their programs save it.
//
// api::DecodeText deals with encodings and line ends. Not responsible for what the names and values
// mean. Errors are one sentence that names the file, and the line if there is one. Thread-safe.
//
// CLI11 cannot read this format. It knows no line numbers, splits a value at blanks, and takes
// `seed-peers = [::1]:7770` for the start of an array, which swallows the lines behind it.

#ifndef RASPUTIN_SERVER_OS_FLAGS_CONFIG_FILE_H_
#define RASPUTIN_SERVER_OS_FLAGS_CONFIG_FILE_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace rasputin::server {

struct Setting {
  std::string name;   // As it stands there.
  std::string value;  // To the end of the line: maybe with quotes and a comment; any bytes.
  int line = 0;       // From 1.
};

// INVALID_ARGUMENT: it cannot be read, or is no such file.
absl::StatusOr<std::vector<Setting>> ReadSettings(const std::string& path);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_OS_FLAGS_CONFIG_FILE_H_
