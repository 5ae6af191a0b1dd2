// Counts the allocations and the copied bytes of a program that loads it with LD_PRELOAD.
//
// The two counts are 64-bit numbers in the file $RASPUTIN_COUNTS/PID. The library sees calls of
// memcpy and memmove, but neither the copies that the compiler inlined nor those of the kernel.

#include <dlfcn.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <atomic>
#include <climits>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <cstdlib>

namespace rasputin::tests {
namespace {

struct CallCounts {
  std::atomic<uint64_t> allocations{0};
  std::atomic<uint64_t> copied_bytes{0};
};

CallCounts counts_before_start;
CallCounts* call_counts = &counts_before_start;

__attribute__((constructor)) void MapCounts() {
  const char* folder = std::getenv("RASPUTIN_COUNTS");
  if (folder == nullptr) return;
  char path[PATH_MAX];
  std::snprintf(path, sizeof(path), "%s/%d", folder, getpid());
  const int file = open(path, O_RDWR | O_CREAT | O_TRUNC, 0600);
  void* memory = mmap(nullptr, sizeof(CallCounts), PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  if (memory == MAP_FAILED || ftruncate(file, sizeof(CallCounts)) != 0) {
    std::perror("RASPUTIN_COUNTS must name a writable folder");
    std::abort();
  }
  close(file);
  call_counts = static_cast<CallCounts*>(memory);
}

// Returns the function that kWrapper hides. Wrappers may run before any constructor.
template <auto kWrapper>
auto Hidden(const char* name) {
  static std::atomic<void*> function{nullptr};
  if (function == nullptr) function = dlsym(RTLD_NEXT, name);
  return reinterpret_cast<decltype(kWrapper)>(function.load());
}

}  // namespace

// The labels give these functions the symbols of the C and C++ libraries.
void* CountedMalloc(size_t size) asm("malloc");
void* CountedCalloc(size_t count, size_t size) asm("calloc");
void* CountedRealloc(void* old, size_t size) asm("realloc");
int CountedMemalign(void** out, size_t alignment, size_t size) asm("posix_memalign");
void* CountedNew(size_t size) asm("_Znwm");
void* CountedNewArray(size_t size) asm("_Znam");
void* CountedMemmove(void* to, const void* from, size_t size) asm("memmove");
void* CountedMemcpy(void* to, const void* from, size_t size) asm("memcpy");

void* CountedMalloc(size_t size) {
  ++call_counts->allocations;
  return Hidden<CountedMalloc>("malloc")(size);
}

void* CountedCalloc(size_t count, size_t size) {
  ++call_counts->allocations;
  return Hidden<CountedCalloc>("calloc")(count, size);
}

void* CountedRealloc(void* old, size_t size) {
  ++call_counts->allocations;
  return Hidden<CountedRealloc>("realloc")(old, size);
}

int CountedMemalign(void** out, size_t alignment, size_t size) {
  ++call_counts->allocations;
  return Hidden<CountedMemalign>("posix_memalign")(out, alignment, size);
}

// tcmalloc's operator new bypasses malloc, while the standard one calls it. This counts both once.
void* CountedNew(size_t size) {
  void* memory = CountedMalloc(size);
  if (memory == nullptr) std::abort();
  return memory;
}

void* CountedNewArray(size_t size) { return CountedNew(size); }

void* CountedMemmove(void* to, const void* from, size_t size) {
  call_counts->copied_bytes += size;
  return Hidden<CountedMemmove>("memmove")(to, from, size);
}

void* CountedMemcpy(void* to, const void* from, size_t size) {
  return CountedMemmove(to, from, size);
}

}  // namespace rasputin::tests
