// A library for LD_PRELOAD that flips one bit in one read.
//
// It is the first read of a file whose path contains $RASPUTIN_TEST_GLITCH. The file stays as it
// is.

#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <cstring>

namespace {

std::atomic<bool> flipped{false};

ssize_t AfterRead(int file, void* data, ssize_t got) {
  if (got <= 0 || flipped) return got;
  char link[64];
  char path[4096] = {};
  std::snprintf(link, sizeof(link), "/proc/self/fd/%d", file);
  if (readlink(link, path, sizeof(path) - 1) > 0 &&
      std::strstr(path, std::getenv("RASPUTIN_TEST_GLITCH")) != nullptr &&
      !flipped.exchange(true)) {
    static_cast<char*>(data)[got - 1] ^= 1;
  }
  return got;
}

}  // namespace

extern "C" {

ssize_t pread(int file, void* data, size_t size, off_t offset) {
  return AfterRead(file, data, syscall(SYS_pread64, file, data, size, offset));
}

ssize_t preadv2(int file, const iovec* parts, int count, off_t offset, int flags) {
  const ssize_t got = syscall(SYS_preadv2, file, parts, count, offset, 0L, flags);
  return count == 1 ? AfterRead(file, parts->iov_base, got) : got;
}

}  // extern "C"
