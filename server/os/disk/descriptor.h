// Owns the descriptor of a blob file or folder, or knows why there is none.
//
// It is never changed after it is made, so threads may share it.

#ifndef RASPUTIN_SERVER_OS_DISK_DESCRIPTOR_H_
#define RASPUTIN_SERVER_OS_DISK_DESCRIPTOR_H_

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstdint>
#include <memory>
#include <string>

#include "absl/strings/string_view.h"

namespace rasputin::server {

struct Descriptor {
  Descriptor(const std::string& path, int flags)
      : fd(open(path.c_str(), flags | O_CLOEXEC, 0600)), cause(fd < 0 ? errno : 0) {}
  ~Descriptor() {
    if (fd >= 0) close(fd);
  }
  Descriptor(const Descriptor&) = delete;
  Descriptor& operator=(const Descriptor&) = delete;

  // Writes all of `bytes`. Returns 0 or an errno.
  int Write(uint64_t offset, absl::string_view bytes) const {
    while (!bytes.empty()) {
      const ssize_t written = pwrite(fd, bytes.data(), bytes.size(), static_cast<off_t>(offset));
      if (written < 0 && errno == EINTR) continue;
      if (written <= 0) return written == 0 ? ENOSPC : errno;
      bytes.remove_prefix(static_cast<size_t>(written));
      offset += static_cast<uint64_t>(written);
    }
    return 0;
  }

  const int fd;
  const int cause;
};
using SharedDescriptor = std::shared_ptr<const Descriptor>;

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_OS_DISK_DESCRIPTOR_H_
