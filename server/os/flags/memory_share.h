// The part of a node's memory that one cache or buffer gets by default.
//
// This is a plain value. docs/operate/sizing.md adds the shares up.

#ifndef RASPUTIN_SERVER_OS_FLAGS_MEMORY_SHARE_H_
#define RASPUTIN_SERVER_OS_FLAGS_MEMORY_SHARE_H_

#include <algorithm>
#include <cstdint>

namespace rasputin::server {

struct MemoryShare {
  uint64_t one_in = 1;
  uint64_t min_mib = 0;  // With less, the part could not do its work.

  // Returns the share of `memory_bytes`, but no more than `max_bytes`, which would gain nothing.
  // A `memory_bytes` of 0 is unknown, and gives `max_bytes`.
  constexpr uint64_t Of(uint64_t memory_bytes, uint64_t max_bytes) const {
    if (memory_bytes == 0) return max_bytes;
    return std::min(std::max(memory_bytes / one_in, min_mib << 20), max_bytes);
  }
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_OS_FLAGS_MEMORY_SHARE_H_
