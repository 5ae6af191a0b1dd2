// A library to be preloaded: gives a process a wrong clock, a hanging disk, flipped bits or
// crashes.
//
// The file named by RASPUTIN_TEST_FAULTS holds the struct Faults, which is read at every call.
// Missing numbers are 0. A hanging call goes on when its number is 0 again. The functions are
// thread-safe.

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#include <atomic>
#include <csignal>
#include <cstdint>
#include <cstdlib>
#include <cstring>

namespace {

struct Faults {
  std::atomic<int64_t> clock_ahead_seconds;
  std::atomic<int64_t> syncs_hang;
  std::atomic<int64_t> reads_hang;
  // So many times, the process receives "balance=100" as "balance=900".
  std::atomic<int64_t> flips;
  // The process is killed when it notes in log/APPLYING that it applies this entry.
  std::atomic<int64_t> fatal_range;
  std::atomic<int64_t> fatal_index;
};

const Faults& MapFaults() {
  const char* path = std::getenv("RASPUTIN_TEST_FAULTS");
  const int file = path == nullptr ? -1 : open(path, O_RDONLY | O_CLOEXEC);
  void* memory = mmap(nullptr, sizeof(Faults), PROT_READ, MAP_SHARED, file, 0);
  if (memory == MAP_FAILED) std::abort();
  close(file);
  return *static_cast<const Faults*>(memory);
}

const Faults& faults() {
  static const Faults& mapped = MapFaults();
  return mapped;
}

void HangWhile(const std::atomic<int64_t>& fault) {
  while (fault.load() != 0) usleep(20'000);
}

}  // namespace

// The C library's headers name the parameters with reserved words.
// NOLINTBEGIN(readability-inconsistent-declaration-parameter-name)
extern "C" {

int clock_gettime(clockid_t clock, timespec* time) noexcept {
  const auto result = static_cast<int>(syscall(SYS_clock_gettime, clock, time));
  if (result == 0 && clock == CLOCK_REALTIME) time->tv_sec += faults().clock_ahead_seconds.load();
  return result;
}

int fdatasync(int file) {
  HangWhile(faults().syncs_hang);
  return static_cast<int>(syscall(SYS_fdatasync, file));
}

ssize_t pread(int file, void* data, size_t size, off_t offset) {
  HangWhile(faults().reads_hang);
  return syscall(SYS_pread64, file, data, size, offset);
}

ssize_t pread64(int file, void* data, size_t size, off64_t offset) {
  return pread(file, data, size, offset);
}

// A read that must not wait hangs too, because a test needs a turn that is stuck.
ssize_t preadv2(int file, const iovec* parts, int count, off_t offset, int flags) {
  HangWhile(faults().reads_hang);
  return syscall(SYS_preadv2, file, parts, count, offset, 0L, flags);
}

ssize_t recv(int socket, void* data, size_t size, int flags) {
  static std::atomic<int64_t> flipped{0};
  const ssize_t count = syscall(SYS_recvfrom, socket, data, size, flags, nullptr, nullptr);
  if (count <= 0 || flipped.load() >= faults().flips.load()) return count;
  if (auto* found = static_cast<char*>(memmem(data, count, "balance=100", 11))) {
    found[8] = '9';
    ++flipped;
  }
  return count;
}

ssize_t pwrite(int file, const void* data, size_t size, off_t offset) {
  const ssize_t count = syscall(SYS_pwrite64, file, data, size, offset);
  const int64_t fatal[] = {faults().fatal_range.load(), faults().fatal_index.load()};
  if (fatal[0] != 0 && size == sizeof fatal && std::memcmp(data, fatal, size) == 0)
    std::raise(SIGKILL);
  return count;
}

}  // extern "C"
// NOLINTEND(readability-inconsistent-declaration-parameter-name)
