// Reads and writes the small files that hold keys, tokens and certificates.
//
// The functions are thread-safe. An error names the file, the cause and the remedy, and never shows
// the content. A missing file is NOT_FOUND.

#ifndef RASPUTIN_API_IDENTITY_SECRET_FILE_H_
#define RASPUTIN_API_IDENTITY_SECRET_FILE_H_

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace rasputin::api {

inline constexpr size_t kCredentialFileBytesMax = size_t{4} << 20;

// Reads a regular file, through any symbolic links. It refuses a pipe without waiting for it.
absl::StatusOr<std::string> ReadPublicFile(const std::string& path);
// Also refuses a file that everybody may read or write. Its group may read it, since that is how
// Kubernetes and system services get their keys.
absl::StatusOr<std::string> ReadSecretFile(const std::string& path);
// Returns the token of a secret file, without blanks, quotes or a byte order mark around it.
absl::StatusOr<std::string> ReadTokenFile(const std::string& path);

// Writes a new file durably, with the mode 0600. If anything has that name, even a dangling link,
// it returns ALREADY_EXISTS. After another failure no file is left.
absl::Status WriteSecretFile(const std::string& path, absl::string_view content);
// Does the same with `mode`, but the file gets its name only when it is whole, also after a crash.
absl::Status PublishNewFile(const std::string& path, absl::string_view content, uint32_t mode);
// Creates or replaces a file durably. Readers see either the old or the new content.
absl::Status ReplaceFile(const std::string& path, absl::string_view content, uint32_t mode);

}  // namespace rasputin::api

#endif  // RASPUTIN_API_IDENTITY_SECRET_FILE_H_
