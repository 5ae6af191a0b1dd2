// See file.h.

#include "client/backup/file.h"

#include <fcntl.h>
#include <unistd.h>
#include <zlib.h>

#include <cerrno>
#include <system_error>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "api/base/files/durable_file.h"

namespace rasputin::client::backup {

absl::Status FileError(absl::string_view verb, const std::string& path) {
  const int error = errno;
  const bool full = error == ENOSPC || error == EDQUOT || error == EFBIG;
  return absl::FailedPreconditionError(
      absl::StrCat("cannot ", verb, " ", absl::Utf8SafeCEscape(path), ": ",
                   std::generic_category().message(error),
                   full ? "; make room, and run the command again"
                        : "; check the path, its permissions and its disk"));
}

absl::Status DamageError(const std::string& path, absl::string_view fault) {
  return absl::DataLossError(absl::StrCat("the backup is damaged: the file ",
                                          absl::Utf8SafeCEscape(path), " ", fault,
                                          "; use another copy of it"));
}

uint32_t Checksum(uint32_t before, absl::string_view bytes) {
  return static_cast<uint32_t>(
      crc32_z(before, reinterpret_cast<const Bytef*>(bytes.data()), bytes.size()));
}

File::~File() {
  if (descriptor_ >= 0) close(descriptor_);
}

absl::Status File::Open(int flags) {
  if ((flags & O_ACCMODE) != O_RDONLY) flags |= O_NOFOLLOW;
  // Without O_NONBLOCK, a named pipe in the place of a file would hang the program.
  descriptor_ = open(path_.c_str(), flags | O_CLOEXEC | O_NONBLOCK, 0600);
  return descriptor_ < 0 ? FileError("open", path_) : absl::OkStatus();
}

absl::StatusOr<std::string> File::Read(uint64_t bytes) {
  std::string data(bytes, '\0');
  size_t filled = 0;
  while (filled < data.size()) {
    const ssize_t got = read(descriptor_, &data[filled], data.size() - filled);
    if (got == 0) break;
    if (got < 0 && errno != EINTR) return FileError("read", path_);
    if (got > 0) filled += static_cast<size_t>(got);
  }
  data.resize(filled);
  return data;
}

absl::Status File::Write(absl::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t written = write(descriptor_, bytes.data(), bytes.size());
    if (written < 0 && errno != EINTR) return FileError("write", path_);
    if (written > 0) bytes.remove_prefix(static_cast<size_t>(written));
  }
  return absl::OkStatus();
}

absl::Status File::SyncAndClose() {
  errno = api::WriteSyncAndClose(std::exchange(descriptor_, -1), "");
  return errno == 0 ? absl::OkStatus() : FileError("write", path_);
}

absl::Status SyncFolder(const std::string& path) {
  errno = api::SyncFolder(path);
  return errno == 0 || errno == EINVAL ? absl::OkStatus() : FileError("write", path);
}

}  // namespace rasputin::client::backup
