// The memory of a memtable. It is taken from the allocator in blocks, and returned all at once.
//
// A freed piece serves a later request of about the same size, so overwriting rows takes no further
// memory. Destroying the arena costs one call for each block, not for each row. Not thread-safe.

#ifndef RASPUTIN_KV_ENGINE_ROW_ARENA_H_
#define RASPUTIN_KV_ENGINE_ROW_ARENA_H_

#include <cstddef>
#include <memory>
#include <vector>

namespace rasputin::kv {

class RowArena {
 public:
  // Returns uninitialised memory that is aligned for a pointer. `bytes` must not be 0.
  void* Allocate(size_t bytes);
  // `bytes` is the size that was given to Allocate.
  void Free(void* piece, size_t bytes);
  // Returns the size of all pieces, including the freed ones.
  size_t size_bytes() const { return size_bytes_; }

 private:
  char* NewBlock(size_t bytes);

  std::vector<std::unique_ptr<char[]>> blocks_;
  std::vector<std::vector<void*>> freed_;  // Indexed by size class.
  char* unused_ = nullptr;                 // The rest of the current block.
  size_t unused_bytes_ = 0;
  size_t size_bytes_ = 0;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_ROW_ARENA_H_
