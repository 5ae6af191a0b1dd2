// A library to be preloaded: makes a full disk look like a disk quota that is used up.
//
// Calls that find no space fail with EDQUOT instead of ENOSPC, and the free space of a file system
// is said to be all of it, because those who ask for it are told nothing of quotas. Not responsible
// for what the C library writes on its own behalf (streams). Thread-safe.

#include <cerrno>
#include <cstdarg>

// Not <fcntl.h> and its kin: they declare some of these functions in other words.
#include <dlfcn.h>
#include <sys/statvfs.h>
#include <sys/types.h>

namespace {

template <typename Function>
Function* Next(const char* name) {
  return reinterpret_cast<Function*>(dlsym(RTLD_NEXT, name));
}

template <typename Result>
Result OfQuota(Result result) {
  if (result < 0 && errno == ENOSPC) errno = EDQUOT;
  return result;
}

int AllFree(int result, struct statvfs* about) {
  if (result == 0) about->f_bfree = about->f_bavail = about->f_blocks;
  return result;
}

constexpr int kCreate = 0100;  // O_CREAT

}  // namespace

extern "C" {

ssize_t write(int file, const void* data, size_t size) {
  static auto* const next = Next<ssize_t(int, const void*, size_t)>("write");
  return OfQuota(next(file, data, size));
}

ssize_t pwrite(int file, const void* data, size_t size, off_t offset) {
  static auto* const next = Next<ssize_t(int, const void*, size_t, off_t)>("pwrite");
  return OfQuota(next(file, data, size, offset));
}

ssize_t pwrite64(int file, const void* data, size_t size, off_t offset) {
  return pwrite(file, data, size, offset);
}

int fallocate(int file, int mode, off_t offset, off_t size) {
  static auto* const next = Next<int(int, int, off_t, off_t)>("fallocate");
  return OfQuota(next(file, mode, offset, size));
}

int fallocate64(int file, int mode, off_t offset, off_t size) {
  return fallocate(file, mode, offset, size);
}

int open(const char* path, int flags, ...) {
  static auto* const next = Next<int(const char*, int, ...)>("open");
  va_list more;
  va_start(more, flags);
  const unsigned mode = (flags & kCreate) != 0 ? va_arg(more, unsigned) : 0;
  va_end(more);
  return OfQuota(next(path, flags, mode));
}

int openat(int folder, const char* path, int flags, ...) {
  static auto* const next = Next<int(int, const char*, int, ...)>("openat");
  va_list more;
  va_start(more, flags);
  const unsigned mode = (flags & kCreate) != 0 ? va_arg(more, unsigned) : 0;
  va_end(more);
  return OfQuota(next(folder, path, flags, mode));
}

int statvfs(const char* path, struct statvfs* about) noexcept {
  static auto* const next = Next<int(const char*, struct statvfs*)>("statvfs");
  return AllFree(next(path, about), about);
}

int fstatvfs(int file, struct statvfs* about) noexcept {
  static auto* const next = Next<int(int, struct statvfs*)>("fstatvfs");
  return AllFree(next(file, about), about);
}

}  // extern "C"
