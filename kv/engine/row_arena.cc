// See row_arena.h.

#include "kv/engine/row_arena.h"

#include <utility>

namespace rasputin::kv {
namespace {

constexpr size_t kBlockBytes = 128 << 10;
// A larger piece gets a block of its own, so that little is wasted at the end of a block.
constexpr size_t kSharedBytesMax = kBlockBytes / 32;
constexpr size_t kClassesPerDoubling = 16;

struct SizeClass {
  size_t index;
  size_t bytes;
};

// Sizes are rounded up to a multiple of 8, and larger ones by at most a sixteenth.
SizeClass ClassOf(size_t bytes) {
  size_t steps = (bytes - 1) / 8;
  size_t doublings = 0;
  for (; steps >= 2 * kClassesPerDoubling; steps /= 2) ++doublings;
  return {doublings * kClassesPerDoubling + steps, (steps + 1) * 8 << doublings};
}

}  // namespace

void* RowArena::Allocate(size_t bytes) {
  const SizeClass size = ClassOf(bytes);
  if (size.index < freed_.size() && !freed_[size.index].empty()) {
    void* const piece = freed_[size.index].back();
    freed_[size.index].pop_back();
    return piece;
  }
  size_bytes_ += size.bytes;
  if (size.bytes > kSharedBytesMax) return NewBlock(size.bytes);
  if (size.bytes > unused_bytes_) {
    unused_ = NewBlock(kBlockBytes);
    unused_bytes_ = kBlockBytes;
  }
  unused_bytes_ -= size.bytes;
  return std::exchange(unused_, unused_ + size.bytes);
}

void RowArena::Free(void* piece, size_t bytes) {
  const size_t index = ClassOf(bytes).index;
  if (index >= freed_.size()) freed_.resize(index + 1);
  freed_[index].push_back(piece);
}

char* RowArena::NewBlock(size_t bytes) { return blocks_.emplace_back(new char[bytes]).get(); }

}  // namespace rasputin::kv
