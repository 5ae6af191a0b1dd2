// Imitates a slow disk without a page cache for a program that loads it with LD_PRELOAD.
//
// While the first byte of the file $RASPUTIN_SLOW_READS is not 0, each read of a table takes a
// millisecond longer, and one that must not wait is refused. Other files keep their speed.

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <chrono>
#include <climits>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <thread>

namespace rasputin::tests {
namespace {

const std::atomic<char>* slow_switch = nullptr;

__attribute__((constructor)) void MapSlowSwitch() {
  const char* path = std::getenv("RASPUTIN_SLOW_READS");
  const int file = path == nullptr ? -1 : open(path, O_RDONLY);
  void* memory = mmap(nullptr, 1, PROT_READ, MAP_SHARED, file, 0);
  if (memory == MAP_FAILED) {
    std::perror("RASPUTIN_SLOW_READS must name a file of one byte");
    std::abort();
  }
  close(file);
  slow_switch = static_cast<std::atomic<char>*>(memory);
}

bool IsSlowFile(int file) {
  if (slow_switch == nullptr || *slow_switch == 0) return false;
  char link[32];
  std::snprintf(link, sizeof(link), "/proc/self/fd/%d", file);
  char path[PATH_MAX];
  const ssize_t length = readlink(link, path, sizeof(path));
  return length > 0 && memmem(path, static_cast<size_t>(length), ".sst", 4) != nullptr;
}

}  // namespace

// The labels give these functions the symbols of the C library.
ssize_t SlowPreadv2(int file, const iovec* parts, int count, off_t at, int flags) asm("preadv2");
ssize_t SlowPreadv(int file, const iovec* parts, int count, off_t at) asm("preadv");
ssize_t SlowPread(int file, void* to, size_t size, off_t at) asm("pread");
[[gnu::alias("preadv2")]] decltype(SlowPreadv2) SlowPreadv64v2 asm("preadv64v2");
[[gnu::alias("preadv")]] decltype(SlowPreadv) SlowPreadv64 asm("preadv64");
[[gnu::alias("pread")]] decltype(SlowPread) SlowPread64 asm("pread64");

ssize_t SlowPreadv2(int file, const iovec* parts, int count, off_t at, int flags) {
  if (IsSlowFile(file)) {
    if ((flags & RWF_NOWAIT) != 0) {
      errno = EAGAIN;
      return -1;
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  return syscall(SYS_preadv2, file, parts, count, at, 0L, flags);
}

ssize_t SlowPreadv(int file, const iovec* parts, int count, off_t at) {
  return SlowPreadv2(file, parts, count, at, 0);
}

ssize_t SlowPread(int file, void* to, size_t size, off_t at) {
  const iovec part = {to, size};
  return SlowPreadv(file, &part, 1, at);
}

}  // namespace rasputin::tests
