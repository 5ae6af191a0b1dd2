// See local_file.h.

#include "client/cli/etcd/local_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>

#include "api/base/files/durable_file.h"
#include "client/cli/storage/file_error.h"

namespace rasputin::client::etcd {

using storage::FileError;

LocalFile::~LocalFile() {
  if (descriptor_ >= 0) close(descriptor_);
}

absl::Status LocalFile::Open(int flags) {
  if ((flags & O_ACCMODE) != O_RDONLY) flags |= O_NOFOLLOW;
  // Without O_NONBLOCK, a named pipe in the place of a file would hang the program.
  descriptor_ = open(path_.c_str(), flags | O_CLOEXEC | O_NONBLOCK, 0600);
  return descriptor_ < 0 ? FileError("open", path_) : absl::OkStatus();
}

absl::StatusOr<std::string> LocalFile::Read(uint64_t bytes) {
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

absl::Status LocalFile::Write(absl::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t written = write(descriptor_, bytes.data(), bytes.size());
    if (written < 0 && errno != EINTR) return FileError("write", path_);
    if (written > 0) bytes.remove_prefix(static_cast<size_t>(written));
  }
  return absl::OkStatus();
}

absl::Status LocalFile::SyncAndClose() {
  errno = api::WriteSyncAndClose(std::exchange(descriptor_, -1), "");
  return errno == 0 ? absl::OkStatus() : FileError("write", path_);
}

}  // namespace rasputin::client::etcd
