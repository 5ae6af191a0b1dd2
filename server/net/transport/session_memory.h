// Counts the memory of one nghttp2 session, as its allocator.
//
// The other side decides much of that memory: a few bytes can announce a large header or provoke a
// queued frame. The object must outlive its session, and is not thread-safe.

#ifndef RASPUTIN_SERVER_NET_TRANSPORT_SESSION_MEMORY_H_
#define RASPUTIN_SERVER_NET_TRANSPORT_SESSION_MEMORY_H_

#include <malloc.h>
#include <nghttp2/nghttp2.h>

#include <cstddef>
#include <cstdlib>

namespace rasputin::server {

class SessionMemory {
 public:
  nghttp2_mem Allocator() { return {this, Malloc, Free, Calloc, Realloc}; }
  size_t bytes() const { return bytes_; }
  // Saves the cost of counting from now on. bytes() no longer changes.
  void StopCounting() { counting_ = false; }

 private:
  static SessionMemory* Self(void* user) { return static_cast<SessionMemory*>(user); }
  static void* Malloc(size_t size, void* user) { return Self(user)->Count(malloc(size)); }
  static void* Calloc(size_t count, size_t size, void* user) {
    return Self(user)->Count(calloc(count, size));
  }
  static void Free(void* block, void* user) {
    Self(user)->bytes_ -= Self(user)->SizeOf(block);
    free(block);
  }
  static void* Realloc(void* block, size_t size, void* user) {
    const size_t before = Self(user)->SizeOf(block);
    void* moved = realloc(block, size);
    if (moved != nullptr || size == 0) Self(user)->bytes_ -= before;
    return Self(user)->Count(moved);
  }

  size_t SizeOf(void* block) const { return counting_ ? malloc_usable_size(block) : 0; }
  void* Count(void* block) {
    bytes_ += SizeOf(block);
    return block;
  }

  size_t bytes_ = 0;
  bool counting_ = true;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TRANSPORT_SESSION_MEMORY_H_
