// See local_file.h.

#include "client/cli/etcd/local_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>

#include "absl/strings/str_cat.h"
#include "api/base/files/durable_file.h"
#include "client/cli/storage/file_error.h"

namespace rasputin::client::etcd {

LocalFile::~LocalFile() {
  if (descriptor_ >= 0) close(descriptor_);
}

absl::Status LocalFile::Open(int flags) {
  if ((flags & O_ACCMODE) != O_RDONLY) flags |= O_NOFOLLOW;
  // Without O_NONBLOCK, a named pipe in the place of a file would hang the program.
  descriptor_ = open(path_.c_str(), flags | O_CLOEXEC | O_NONBLOCK, 0600);
  return descriptor_ < 0 ? Error("open") : absl::OkStatus();
}

absl::Status LocalFile::Write(absl::string_view bytes) {
  errno = api::WriteFully(descriptor_, bytes);
  return errno == 0 ? absl::OkStatus() : Error("write");
}

absl::Status LocalFile::SyncAndClose() {
  errno = api::WriteSyncAndClose(std::exchange(descriptor_, -1), "");
  return errno == 0 ? absl::OkStatus() : Error("write");
}

absl::Status LocalFile::Error(const char* verb) const {
  const absl::Status error = storage::FileError(verb, path_);
  return {error.code(), absl::StrCat(error.message(), remark_)};
}

}  // namespace rasputin::client::etcd
