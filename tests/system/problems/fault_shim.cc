// A library to be preloaded: gives a process a wrong clock, a slow or hanging disk, flipped bits
// or crashes.
//
// The file named by RASPUTIN_TEST_FAULTS holds the struct Faults, which is read at every call.
// Missing numbers are 0. A hanging call goes on when its number is 0 again. The functions are
// thread-safe.

#include <fcntl.h>
#include <netinet/in.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#include <atomic>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <initializer_list>

namespace {

struct Faults {
  std::atomic<int64_t> clock_ahead_seconds;
  std::atomic<int64_t> syncs_hang;
  std::atomic<int64_t> reads_hang;
  // This many times, the process receives "balance=100" as "balance=900".
  std::atomic<int64_t> flips;
  // The process is killed when it notes in log/APPLYING that it applies this entry.
  std::atomic<int64_t> fatal_range;
  std::atomic<int64_t> fatal_index;
  std::atomic<int64_t> sync_delay_ms;
  // Flushes and compactions hang when they sync their tables, while the log works.
  std::atomic<int64_t> tables_hang;
  // Each new number flips one bit, which it chooses, in the next read of a file.
  std::atomic<int64_t> misread;
  // The same for the next large read of a connection at one of ten ports from `garbled_port` on.
  std::atomic<int64_t> garble;
  std::atomic<int64_t> garbled_port;
  std::atomic<int64_t> table_read_delay_ms;
  std::atomic<int64_t> clock_ahead_ms;  // It is not negative, and adds to the seconds.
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

bool IsTable(int file) {
  char link[32];
  char path[4096] = {};
  std::snprintf(link, sizeof link, "/proc/self/fd/%d", file);
  return readlink(link, path, sizeof path - 1) > 0 && std::strstr(path, ".sst") != nullptr;
}

void DelaySync(int file) {
  if (faults().tables_hang.load() != 0 && IsTable(file)) HangWhile(faults().tables_hang);
  if (const int64_t delay_ms = faults().sync_delay_ms.load()) usleep(delay_ms * 1000);
}

void FlipOnce(int64_t number, std::atomic<int64_t>& used, void* data, ssize_t size) {
  if (number == 0 || size <= 0 || used.exchange(number) == number) return;
  static_cast<unsigned char*>(data)[number / 8 % size] ^= 1U << (number % 8);
}

ssize_t AfterRead(void* data, ssize_t count) {
  static std::atomic<int64_t> used{0};
  FlipOnce(faults().misread.load(), used, data, count);
  return count;
}

void Garble(int socket, void* data, ssize_t count) {
  static std::atomic<int64_t> used{0};
  const int64_t number = faults().garble.load();
  if (count < 256 || number == 0 || number == used.load()) return;
  for (const auto name_of : {getsockname, getpeername}) {
    sockaddr_in address = {};
    socklen_t size = sizeof address;
    name_of(socket, reinterpret_cast<sockaddr*>(&address), &size);
    const int64_t place = ntohs(address.sin_port) - faults().garbled_port.load();
    if (place >= 0 && place < 10) FlipOnce(number, used, data, count);
  }
}

}  // namespace

// The C library's headers name the parameters with reserved words.
// NOLINTBEGIN(readability-inconsistent-declaration-parameter-name)
extern "C" {

int clock_gettime(clockid_t clock, timespec* time) noexcept {
  const auto result = static_cast<int>(syscall(SYS_clock_gettime, clock, time));
  if (result != 0 || clock != CLOCK_REALTIME) return result;
  const int64_t ns = time->tv_nsec + faults().clock_ahead_ms.load() * 1'000'000;
  time->tv_sec += faults().clock_ahead_seconds.load() + ns / 1'000'000'000;
  time->tv_nsec = ns % 1'000'000'000;
  return result;
}

int fdatasync(int file) {
  HangWhile(faults().syncs_hang);
  DelaySync(file);
  return static_cast<int>(syscall(SYS_fdatasync, file));
}

int fsync(int file) {
  DelaySync(file);
  return static_cast<int>(syscall(SYS_fsync, file));
}

ssize_t pread(int file, void* data, size_t size, off_t offset) {
  HangWhile(faults().reads_hang);
  const int64_t delay_ms = faults().table_read_delay_ms.load();
  if (delay_ms != 0 && IsTable(file)) usleep(delay_ms * 1000);
  return AfterRead(data, syscall(SYS_pread64, file, data, size, offset));
}

ssize_t pread64(int file, void* data, size_t size, off64_t offset) {
  return pread(file, data, size, offset);
}

// A read that must not wait hangs too, because a test needs a turn that is stuck.
ssize_t preadv2(int file, const iovec* parts, int count, off_t offset, int flags) {
  HangWhile(faults().reads_hang);
  const ssize_t got = syscall(SYS_preadv2, file, parts, count, offset, 0L, flags);
  return count == 1 ? AfterRead(parts->iov_base, got) : got;
}

ssize_t recv(int socket, void* data, size_t size, int flags) {
  static std::atomic<int64_t> flipped{0};
  const ssize_t count = syscall(SYS_recvfrom, socket, data, size, flags, nullptr, nullptr);
  Garble(socket, data, count);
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
