// See faulty_folder.h.

#include "server/os/disk/testing/faulty_folder.h"

#include <dirent.h>
#include <dlfcn.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <map>
#include <mutex>
#include <sstream>
#include <utility>

namespace rasputin::server {
namespace {

namespace fs = std::filesystem;
using Kind = FileCall::Kind;

constexpr size_t kSectorBytes = 512;

struct Unsynced {
  std::string durable;
  bool dropped = false;  // After a failed sync, Linux writes nothing until it is written again.
};

struct State {
  std::recursive_mutex mutex;
  std::string folder;
  FaultyFolder::Fault fault;
  std::map<ino_t, Unsynced> unsynced;
};

State& Shared() {
  static State* const state = new State;
  return *state;
}

std::atomic<bool> watching{false};
thread_local bool inside = false;

// While it lives, the thread holds the lock, and its own calls pass unseen.
class Inside {
 public:
  Inside() : lock_(Shared().mutex), outer_(std::exchange(inside, true)) {}
  ~Inside() { inside = outer_; }

 private:
  const std::lock_guard<std::recursive_mutex> lock_;
  const bool outer_;
};

std::string PathOf(const char* path) { return path; }
std::string PathOf(int file) {
  std::error_code error;
  return fs::read_symlink("/proc/self/fd/" + std::to_string(file), error);
}
std::string PathOf(std::pair<int, const char*> at) {
  return at.second[0] == '/' ? at.second : PathOf(at.first) + "/" + at.second;
}

ino_t InodeOf(const std::string& path) {
  struct stat about = {};
  return lstat(path.c_str(), &about) == 0 ? about.st_ino : 0;
}

std::string ContentOf(const std::string& path) {
  std::stringstream content;
  content << std::ifstream(path, std::ios::binary).rdbuf();
  return content.str();
}

void NoteChange(const FileCall& call, int error) {
  std::map<ino_t, Unsynced>& unsynced = Shared().unsynced;
  const ino_t inode = InodeOf(call.path);
  const auto known = unsynced.find(inode);
  if (known == unsynced.end()) {
    if (call.kind == Kind::kWrites) unsynced[inode].durable = ContentOf(call.path);
  } else if (call.kind == Kind::kWrites) {
    known->second.dropped = false;
  } else if (error != 0) {
    known->second.dropped = true;
  } else if (!known->second.dropped) {
    unsynced.erase(known);
  }
}

// `run` makes the real call. `fail` finds the fault in errno, does what remains of the call, and
// returns its result.
template <typename File, typename Run, typename Fail>
auto Intercept(const char* name, Kind kind, File file, Run run, Fail fail) -> decltype(run()) {
  if (!watching || inside) return run();
  const int errno_before = errno;
  const Inside scope;
  State& state = Shared();
  const FileCall call = {name, kind, PathOf(file)};
  const bool watched = watching && (call.path + "/").rfind(state.folder + "/", 0) == 0;
  const int error = watched && state.fault ? state.fault(call) : 0;
  if (watched && (kind == Kind::kWrites || kind == Kind::kSyncs)) NoteChange(call, error);
  if (watched && kind == Kind::kCreates && InodeOf(call.path) == 0 && error == 0) {
    const auto result = run();
    state.unsynced.erase(InodeOf(call.path));  // A removed file may have had this inode.
    return result;
  }
  errno = errno_before;
  if (error == 0) return watched && kind == Kind::kSyncs ? decltype(run()){} : run();
  errno = error;
  const auto result = fail();
  errno = error;
  return result;
}

template <typename File, typename Run>
auto Intercept(const char* name, Kind kind, File file, Run run) {
  return Intercept(name, kind, file, run, [] { return -1; });
}

void FlipABit(int fault, void* data, ssize_t size) {
  const ssize_t at = FaultyFolder::kFlipsABit - fault;
  if (at >= 0 && at < size) static_cast<char*>(data)[at] ^= 1;
}

std::string Torn(Tear tear, const std::string& durable, const std::string& written) {
  if (tear == Tear::kNone) return durable;
  std::string left = durable;
  left.resize(written.size());
  bool first = true;
  for (size_t at = 0; at < written.size(); at += kSectorBytes) {
    if (left.compare(at, kSectorBytes, written, at, kSectorBytes) == 0) continue;
    if (std::exchange(first, false) == (tear == Tear::kOnlyFirst)) {
      left.replace(at, kSectorBytes, written, at, kSectorBytes);
    }
  }
  return left;
}

}  // namespace

FaultyFolder::FaultyFolder(const std::string& path) {
  const Inside scope;
  Shared().folder = path;
  Shared().unsynced.clear();
  watching = true;
}

FaultyFolder::~FaultyFolder() {
  SetFault(nullptr);
  watching = false;
}

void FaultyFolder::SetFault(Fault fault) {
  const Inside scope;
  Shared().fault = std::move(fault);
}

bool FaultyFolder::HasUnsyncedBytes() const {
  const Inside scope;
  std::error_code error;
  const fs::recursive_directory_iterator files(Shared().folder, error);
  return std::any_of(begin(files), end(files), [](const fs::directory_entry& entry) {
    return entry.is_regular_file() && Shared().unsynced.count(InodeOf(entry.path())) > 0;
  });
}

void FaultyFolder::CopyAfterPowerCut(Tear tear, const std::string& to) const {
  const Inside scope;
  const State& state = Shared();
  fs::create_directories(to);
  std::error_code error;
  for (const fs::directory_entry& entry : fs::recursive_directory_iterator(state.folder, error)) {
    const std::string copy = to + entry.path().string().substr(state.folder.size());
    if (entry.is_directory()) {
      fs::create_directory(copy);
      continue;
    }
    std::string content = ContentOf(entry.path());
    const auto unsynced = state.unsynced.find(InodeOf(entry.path()));
    if (unsynced != state.unsynced.end()) content = Torn(tear, unsynced->second.durable, content);
    std::ofstream(copy, std::ios::binary) << content;
  }
}

// Defines the symbol `name` under another name of C++, so that it need not match the declaration in
// the system's headers. In the body, `next` is the function of the C library.
#define RASPUTIN_INTERPOSE(Result, name, parameters, ...)                                      \
  Result Interposed_##name parameters __asm__(#name);                                          \
  Result Interposed_##name parameters {                                                        \
    static auto* const next = reinterpret_cast<Result(*) parameters>(dlsym(RTLD_NEXT, #name)); \
    __VA_ARGS__;                                                                               \
  }
// Defines a function that returns -1 if it fails, and then has done nothing.
#define RASPUTIN_INTERPOSE_PLAIN(Result, name, parameters, arguments, kind, file) \
  RASPUTIN_INTERPOSE(Result, name, parameters,                                    \
                     return Intercept(#name, kind, file, [&] { return next arguments; }))

// The variadic functions take their one optional argument as a plain one. The calling conventions
// of Linux on x86-64 and ARM64 do not tell the two apart.
// RocksDB asserts that fstatfs and an empty sync_file_range succeed, so they never fail here.
// clang-format off
RASPUTIN_INTERPOSE_PLAIN(int, open, (const char* path, int flags, mode_t mode), (path, flags, mode),
                         (flags & O_CREAT) != 0 ? Kind::kCreates : Kind::kOpens, path)
RASPUTIN_INTERPOSE_PLAIN(int, openat, (int at, const char* path, int flags, mode_t mode),
                         (at, path, flags, mode),
                         (flags & O_CREAT) != 0 ? Kind::kCreates : Kind::kOpens,
                         std::make_pair(at, path))
RASPUTIN_INTERPOSE_PLAIN(int, fcntl, (int file, int command, void* argument),
                         (file, command, argument), Kind::kOther, file)
RASPUTIN_INTERPOSE_PLAIN(ssize_t, readahead, (int file, off_t offset, size_t size),
                         (file, offset, size), Kind::kOther, file)
RASPUTIN_INTERPOSE_PLAIN(int, access, (const char* path, int mode), (path, mode),
                         Kind::kOther, path)
RASPUTIN_INTERPOSE_PLAIN(int, statvfs, (const char* path, void* about), (path, about),
                         Kind::kOther, path)
#if __GLIBC_PREREQ(2, 33)
RASPUTIN_INTERPOSE_PLAIN(int, stat, (const char* path, void* about), (path, about),
                         Kind::kOther, path)
RASPUTIN_INTERPOSE_PLAIN(int, fstat, (int file, void* about), (file, about), Kind::kOther, file)
RASPUTIN_INTERPOSE_PLAIN(int, fstatat, (int at, const char* path, void* about, int flags),
                         (at, path, about, flags), Kind::kOther, std::make_pair(at, path))
#else
// Code that was built for an older glibc calls these instead, with whichever glibc it runs.
RASPUTIN_INTERPOSE_PLAIN(int, __xstat, (int layout, const char* path, void* about),
                         (layout, path, about), Kind::kOther, path)
RASPUTIN_INTERPOSE_PLAIN(int, __fxstat, (int layout, int file, void* about),
                         (layout, file, about), Kind::kOther, file)
RASPUTIN_INTERPOSE_PLAIN(int, __fxstatat,
                         (int layout, int at, const char* path, void* about, int flags),
                         (layout, at, path, about, flags), Kind::kOther, std::make_pair(at, path))
#endif
RASPUTIN_INTERPOSE_PLAIN(int, fallocate, (int file, int mode, off_t offset, off_t size),
                         (file, mode, offset, size), Kind::kAllocates, file)
RASPUTIN_INTERPOSE_PLAIN(int, ftruncate, (int file, off_t size), (file, size), Kind::kRemoves, file)
RASPUTIN_INTERPOSE_PLAIN(int, fsync, (int file), (file), Kind::kSyncs, file)
RASPUTIN_INTERPOSE_PLAIN(int, fdatasync, (int file), (file), Kind::kSyncs, file)
RASPUTIN_INTERPOSE_PLAIN(int, link, (const char* from, const char* to), (from, to),
                         Kind::kAllocates, to)
RASPUTIN_INTERPOSE_PLAIN(int, rename, (const char* from, const char* to), (from, to),
                         Kind::kAllocates, to)
RASPUTIN_INTERPOSE_PLAIN(int, mkdir, (const char* path, mode_t mode), (path, mode),
                         Kind::kAllocates, path)
RASPUTIN_INTERPOSE_PLAIN(int, unlink, (const char* path), (path), Kind::kRemoves, path)

RASPUTIN_INTERPOSE(int, sync_file_range, (int file, off_t offset, off_t size, unsigned flags),
    const auto run = [&] { return next(file, offset, size, flags); };
    return flags == 0 ? run() : Intercept("sync_file_range", Kind::kOther, file, run))
RASPUTIN_INTERPOSE(ssize_t, pread, (int file, char* data, size_t size, off_t offset),
    const auto run = [&] { return next(file, data, size, offset); };
    return Intercept("pread", Kind::kOther, file, run, [&] {
      const int fault = errno;
      const ssize_t got = fault < 0 ? run() : -1;
      FlipABit(fault, data, got);
      return got;
    }))
RASPUTIN_INTERPOSE(ssize_t, write, (int file, const void* data, size_t size),
    return Intercept("write", Kind::kWrites, file, [&] { return next(file, data, size); },
                     [&] { return std::min<ssize_t>(next(file, data, size / 2), -1); }))
RASPUTIN_INTERPOSE(ssize_t, pwrite, (int file, const void* data, size_t size, off_t offset),
    const auto run = [&] { return next(file, data, size, offset); };
    return Intercept("pwrite", Kind::kWrites, file, run, [&] {
      const int fault = errno;
      if (fault > 0) return std::min<ssize_t>(next(file, data, size / 2, offset), -1);
      std::string wrong(static_cast<const char*>(data), size);
      FlipABit(fault, wrong.data(), static_cast<ssize_t>(size));
      return next(file, wrong.data(), size, offset);
    }))
RASPUTIN_INTERPOSE(int, close, (int file),
    return Intercept("close", Kind::kOther, file, [&] { return next(file); },
                     [&] { return std::min(next(file), -1); }))
RASPUTIN_INTERPOSE(size_t, fread_unlocked, (void* data, size_t size, size_t count, FILE* file),
    const auto run = [&] { return next(data, size, count, file); };
    return Intercept("fread", Kind::kOther, fileno(file), run, [&] {
      const int fault = errno;
      const size_t got = fault < 0 ? run() : 0;
      FlipABit(fault, data, static_cast<ssize_t>(got * size));
      return got;
    }))
RASPUTIN_INTERPOSE(DIR*, opendir, (const char* path),
    return Intercept("opendir", Kind::kOpens, path, [&] { return next(path); },
                     [] { return nullptr; }))
RASPUTIN_INTERPOSE(dirent*, readdir, (DIR* folder),
    return Intercept("readdir", Kind::kOther, dirfd(folder), [&] { return next(folder); },
                     [] { return nullptr; }))
// clang-format on

}  // namespace rasputin::server
