// See fork_count.h.

#include "client/internal/fork_count.h"

#include <glog/logging.h>
#include <pthread.h>
#include <sys/mman.h>
#include <unistd.h>

#include <new>

namespace rasputin::client {
namespace {

// Older headers lack MADV_WIPEONFORK.
constexpr int kWipeOnFork = 18;

struct ForkMark {
  ForkMark() {
    void* const page =
        mmap(nullptr, sizeof(*value), PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    PCHECK(page != MAP_FAILED);
    value = new (page) std::atomic<uint64_t>(0);
    is_wiped = madvise(page, sizeof(*value), kWipeOnFork) == 0;
  }

  // It is 0 in a new process. Otherwise it has the process id above the count.
  std::atomic<uint64_t>* value;
  bool is_wiped;
};

}  // namespace

uint64_t ForkCount() {
  static const ForkMark kMark;
  static std::atomic<uint32_t> highest{0};
  // An emulator may accept the advice and ignore it.
  [[maybe_unused]] static const int kWatched =
      pthread_atfork(nullptr, nullptr, [] { kMark.value->store(0); });
  uint64_t mark = kMark.value->load(std::memory_order_relaxed);
  if (mark == 0 || (!kMark.is_wiped && mark >> 32 != static_cast<uint64_t>(getpid()))) {
    const uint64_t own = static_cast<uint64_t>(getpid()) << 32 | ++highest;
    if (kMark.value->compare_exchange_strong(mark, own)) mark = own;
  }
  return static_cast<uint32_t>(mark);
}

}  // namespace rasputin::client
