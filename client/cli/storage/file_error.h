// Words the errors of local files, so that they name the file and say what to do.
//
// Errors have the code FAILED_PRECONDITION. The functions are thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_STORAGE_FILE_ERROR_H_
#define RASPUTIN_CLIENT_CLI_STORAGE_FILE_ERROR_H_

#include <string>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"

namespace rasputin::client::storage {

// Describes the present `errno`. `verb` is "read", for example. A full disk has the reason kNoRoom.
absl::Status FileError(absl::string_view verb, const std::string& path);

// Makes the names in a folder durable.
absl::Status SyncFolder(const std::string& path);

}  // namespace rasputin::client::storage

#endif  // RASPUTIN_CLIENT_CLI_STORAGE_FILE_ERROR_H_
