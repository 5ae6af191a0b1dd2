// See durable_file.h.

#include "api/base/files/durable_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstddef>
#include <cstdio>

namespace rasputin::api {
namespace {

int OpenWriteAndSync(const std::string& path, int flags, absl::string_view content) {
  const int descriptor = open(path.c_str(), flags | O_CLOEXEC, 0600);
  return descriptor < 0 ? errno : WriteSyncAndClose(descriptor, content);
}

}  // namespace

int WriteFully(int descriptor, absl::string_view content) {
  while (!content.empty()) {
    const ssize_t count = write(descriptor, content.data(), content.size());
    if (count < 0 && errno == EINTR) continue;
    if (count <= 0) return count < 0 ? errno : EIO;
    content.remove_prefix(static_cast<size_t>(count));
  }
  return 0;
}

int WriteSyncAndClose(int descriptor, absl::string_view content) {
  int error = WriteFully(descriptor, content);
  if (fsync(descriptor) != 0 && error == 0) error = errno;
  if (close(descriptor) != 0 && error == 0) error = errno;
  return error;
}

int WriteAndSyncFile(const std::string& path, int flags, absl::string_view content) {
  return OpenWriteAndSync(path, O_WRONLY | flags, content);
}

int ReplaceFileDurably(const std::string& path, absl::string_view content) {
  const std::string draft = path + ".new";
  if (const int error = WriteAndSyncFile(draft, O_CREAT | O_TRUNC, content)) return error;
  return std::rename(draft.c_str(), path.c_str()) == 0 ? SyncFolderOf(path) : errno;
}

int SyncFile(const std::string& path) { return OpenWriteAndSync(path, O_RDONLY, ""); }

int SyncFolder(const std::string& path) {
  return OpenWriteAndSync(path, O_RDONLY | O_DIRECTORY, "");
}

int SyncFolderOf(const std::string& path) {
  const size_t slash = path.rfind('/');
  return SyncFolder(slash == std::string::npos ? "." : path.substr(0, slash + 1));
}

}  // namespace rasputin::api
