// Reads a part of a file, and goes on after short and interrupted reads.
//
// The function blocks. Threads may call it at once.

#ifndef RASPUTIN_API_ETCD_SNAPSHOT_READ_FULLY_H_
#define RASPUTIN_API_ETCD_SNAPSHOT_READ_FULLY_H_

#include <unistd.h>

#include <cerrno>
#include <cstdint>

namespace rasputin::api::etcd {

// Returns 0 or an errno, which is EIO if the file ends too early.
[[nodiscard]] inline int ReadFully(int descriptor, uint64_t offset, uint64_t bytes, char* into) {
  for (uint64_t done = 0; done < bytes;) {
    const ssize_t got =
        pread(descriptor, into + done, bytes - done, static_cast<off_t>(offset + done));
    if (got == 0) return EIO;
    if (got < 0 && errno != EINTR) return errno;
    if (got > 0) done += static_cast<uint64_t>(got);
  }
  return 0;
}

}  // namespace rasputin::api::etcd

#endif  // RASPUTIN_API_ETCD_SNAPSHOT_READ_FULLY_H_
