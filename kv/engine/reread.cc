// See reread.h.

#include "kv/engine/reread.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include <atomic>
#include <filesystem>
#include <system_error>

namespace rasputin::kv {
namespace {

// One wrong read among this many leaves two right ones in a row.
constexpr int kRereadsMax = 4;

std::atomic<void (*)(const std::string&)> glitch_listener{nullptr};

int ReadUncached(int descriptor, uint64_t offset, uint64_t size, std::string* out) {
  // Linux ignores advice that covers only a part of a large page, so this names the whole file.
  posix_fadvise(descriptor, 0, 0, POSIX_FADV_DONTNEED);
  out->resize(size);
  uint64_t done = 0;
  while (done < size) {
    const ssize_t got =
        pread(descriptor, out->data() + done, size - done, static_cast<off_t>(offset + done));
    if (got == 0) break;
    if (got < 0 && errno != EINTR) return errno;
    if (got > 0) done += static_cast<uint64_t>(got);
  }
  out->resize(done);
  return 0;
}

// A lock file is empty. It must not be opened, because closing it would release the process's lock.
void UncacheFile(const std::filesystem::path& path) {
  std::error_code error;
  if (std::filesystem::file_size(path, error) == 0 || error) return;
  const int descriptor = open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (descriptor < 0) return;
  posix_fadvise(descriptor, 0, 0, POSIX_FADV_DONTNEED);
  close(descriptor);
}

}  // namespace

int Reread(int descriptor, uint64_t offset, uint64_t size, std::string* out) {
  std::string earlier;
  for (int i = 0; i < kRereadsMax; ++i) {
    if (const int cause = ReadUncached(descriptor, offset, size, out)) return cause;
    if (i > 0 && *out == earlier) return 0;
    earlier.swap(*out);
  }
  return EIO;
}

void Uncache(const std::string& path) {
  UncacheFile(path);
  std::error_code error;
  std::filesystem::recursive_directory_iterator at(path, error);
  for (; !error && at != end(at); at.increment(error)) UncacheFile(at->path());
}

void ListenToGlitches(void (*listener)(const std::string&)) { glitch_listener = listener; }

void ReportGlitch(const std::string& path) {
  if (const auto listener = glitch_listener.load()) listener(path);
}

}  // namespace rasputin::kv
