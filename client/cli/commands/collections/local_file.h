// What uploads and downloads need of an open file or folder.
//
// Errors have the code INVALID_ARGUMENT. A LocalFile is not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_LOCAL_FILE_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_LOCAL_FILE_H_

#include <unistd.h>

#include <cerrno>
#include <cstdint>
#include <optional>
#include <string>
#include <system_error>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "api/checksum/crc32c.h"
#include "client/cli/output/output.h"

namespace rasputin::client {

// `deed` is a verb such as "read".
inline absl::Status LocalFileError(const char* deed, const std::string& path, int cause = errno) {
  return absl::InvalidArgumentError(absl::StrCat("cannot ", deed, " '", Show(path, /*hex=*/false),
                                                 "': ", std::generic_category().message(cause)));
}

// Owns a file descriptor.
class LocalFile {
 public:
  explicit LocalFile(int fd = -1) : fd_(fd) {}
  ~LocalFile() {
    if (fd_ >= 0) close(fd_);
  }
  LocalFile(LocalFile&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  LocalFile& operator=(LocalFile&& other) noexcept {
    std::swap(fd_, other.fd_);
    return *this;
  }

  int fd() const { return fd_; }
  bool is_open() const { return fd_ >= 0; }

  // Returns the CRC-32C of the whole file, or nullopt if it cannot be read. The position stays.
  std::optional<uint32_t> Checksum() const {
    std::string buffer(64 << 10, '\0');
    uint32_t crc = 0;
    for (off_t offset = 0;;) {
      const ssize_t count = pread(fd_, buffer.data(), buffer.size(), offset);
      if (count <= 0) return count == 0 ? std::optional(crc) : std::nullopt;
      crc = api::Crc32c({buffer.data(), static_cast<size_t>(count)}, crc);
      offset += count;
    }
  }

 private:
  int fd_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_LOCAL_FILE_H_
