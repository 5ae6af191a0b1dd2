// Returns tcmalloc's free pages to the system.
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

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_OS_MEMORY_FREE_PAGES_H_
