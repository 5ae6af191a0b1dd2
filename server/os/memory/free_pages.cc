// Implements free_pages.h with the C interface of tcmalloc.

#include "server/os/memory/free_pages.h"

#include <sys/mman.h>

#include <algorithm>
#include <cstddef>
#include <cstdlib>
#include <vector>

// They are weak, because tests and sanitized programs are linked without tcmalloc.
extern "C" {
[[gnu::weak]] int MallocExtension_GetNumericProperty(const char* property, size_t* value);
[[gnu::weak]] void MallocExtension_ReleaseToSystem(size_t bytes);
}

namespace rasputin::server {
namespace {

// Other threads may wait for the allocator during a release, so each is small.
constexpr uint64_t kReleaseBytesMax = 2 << 20;

}  // namespace

std::optional<uint64_t> FreePageBytes() {
  size_t bytes = 0;
  if (MallocExtension_GetNumericProperty == nullptr ||
      MallocExtension_GetNumericProperty("tcmalloc.pageheap_free_bytes", &bytes) == 0) {
    return std::nullopt;
  }
  return bytes;
}

// tcmalloc releases whole spans, and sets what was too much against the following calls.
void ReleaseFreePages(uint64_t kept_bytes) {
  for (uint64_t left = FreePageBytes().value_or(0); left > kept_bytes;) {
    const uint64_t bytes = std::min(left - kept_bytes, kReleaseBytesMax);
    MallocExtension_ReleaseToSystem(bytes);
    left -= bytes;
  }
}

// The advice stays with the addresses, which tcmalloc never gives back.
void PreferHugePages(uint64_t bytes) {
  constexpr size_t kHugePageBytes = 2 << 20;
  constexpr size_t kPieceBytes = 256 << 20;  // tcmalloc logs much larger ones.
  if (!FreePageBytes().has_value()) return;
  std::vector<void*> pieces;
  for (; bytes >= kPieceBytes; bytes -= kPieceBytes) {
    void* piece = nullptr;
    if (posix_memalign(&piece, kHugePageBytes, kPieceBytes) != 0) break;
    madvise(piece, kPieceBytes, MADV_HUGEPAGE);
    pieces.push_back(piece);
  }
  for (void* piece : pieces) free(piece);
  ReleaseFreePages(0);
}

void FreePageTrimmer::Trim(uint64_t kept_bytes_max) {
  const uint64_t free_bytes = FreePageBytes().value_or(0);
  unused_bytes_ = trims_ == 0 ? free_bytes : std::min(unused_bytes_, free_bytes);
  trims_ = (trims_ + 1) % kTrimsPerWindow;
  ReleaseFreePages(std::min(kept_bytes_max, free_bytes - (trims_ == 0 ? unused_bytes_ : 0)));
}

}  // namespace rasputin::server
