// Manages tcmalloc's free pages, and returns them to the system.
//
// tcmalloc does that only slowly by itself, so after a burst they would go on counting against the
// node's limit. With another allocator there are none. The functions are thread-safe.

#ifndef RASPUTIN_SERVER_OS_MEMORY_FREE_PAGES_H_
#define RASPUTIN_SERVER_OS_MEMORY_FREE_PAGES_H_

#include <cstdint>
#include <optional>

namespace rasputin::server {

// Returns the size of the free pages that are resident, or nullopt without tcmalloc.
std::optional<uint64_t> FreePageBytes();

// Returns pages until about `kept_bytes` are left. This may take milliseconds.
void ReleaseFreePages(uint64_t kept_bytes);

// Sets `bytes` of addresses aside for later allocations, and asks the kernel for huge pages there.
// Lookups all over the heap otherwise miss the processor's cache of addresses. Many systems give
// huge pages unasked, and those that forbid them ignore this. No memory becomes resident.
void PreferHugePages(uint64_t bytes);

// Keeps the free pages that a load takes again and again, and returns those that nothing has needed
// for a while. It is not thread-safe.
class FreePageTrimmer {
 public:
  // Pages are returned once they have stayed free during this many calls of Trim.
  static constexpr int kTrimsPerWindow = 20;

  // Call this at a steady pace. It leaves at most about `kept_bytes_max`.
  void Trim(uint64_t kept_bytes_max);

 private:
  int trims_ = 0;
  uint64_t unused_bytes_ = 0;  // This is the least that was free in the present window.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_OS_MEMORY_FREE_PAGES_H_
