// See rocks_table_file.h.

#include "kv/engine/rocks_table_file.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <mutex>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kv/engine/no_wait.h"
#include "kv/engine/rocks_read_watch.h"
#include "kv/engine/rocks_status.h"

namespace rasputin::kv {
namespace {

using rocksdb::IOStatus;

IOStatus Reported(IOStatus status) {
  ReadWatch::ReportUnreadable(status);
  return status;
}

IOStatus RefuseToWait() {
  NoWait::Refuse();
  return Reported(IOStatus::IOError(kNotInMemory));
}

// The message ends as RocksDB's own do, for IsCausedBy.
IOStatus TableError(const char* action, const std::string& path, int cause) {
  const std::string what = absl::StrCat("While ", action, ": ", path);
  const std::string why = std::generic_category().message(cause);
  IOStatus status =
      cause == ENOENT ? IOStatus::PathNotFound(what, why) : IOStatus::IOError(what, why);
  // RocksDB repeats a compaction after a retryable error. Any other error lasts until a restart.
  status.SetRetryable(LacksDescriptors(status));
  return Reported(std::move(status));
}

// The inherited MultiRead calls Read for each request.
class TableFile final : public rocksdb::FSRandomAccessFile {
 public:
  TableFile(int descriptor, std::string path, uint64_t bytes)
      : descriptor_(descriptor), path_(std::move(path)), bytes_(bytes) {}
  ~TableFile() override {
    if (mapping_ != MAP_FAILED) munmap(mapping_, bytes_);
    close(descriptor_);
  }

  IOStatus Read(uint64_t offset, size_t size, const rocksdb::IOOptions& /*options*/,
                rocksdb::Slice* result, char* scratch,
                rocksdb::IODebugContext* /*debug*/) const override {
    *result = rocksdb::Slice(scratch, 0);
    size_t got = 0;
    if (NoWait::active()) {
      got = std::min<uint64_t>(size, bytes_ - std::min(offset, bytes_));
      if (got > 0 && !ReadFromMemory(offset, got, scratch)) return RefuseToWait();
    } else if (const int cause = ReadAll(offset, size, scratch, &got); cause != 0) {
      return TableError("reading a table", path_, cause);
    }
    *result = rocksdb::Slice(scratch, got);
    // A read is short if a damaged table points beyond its own end. In a healthy table, only
    // page-aligned read-ahead of the last page is short.
    if (got < size && !IsRestOfLastPage(offset, size, got)) {
      ReadWatch::ReportUnreadable(
          rocksdb::Status::Corruption(path_, "a read beyond the end of the file"));
    }
    return IOStatus::OK();
  }

  // These two only give advice, so their failures do not matter.
  IOStatus Prefetch(uint64_t offset, size_t size, const rocksdb::IOOptions& /*options*/,
                    rocksdb::IODebugContext* /*debug*/) override {
    if (!NoWait::active()) readahead(descriptor_, static_cast<off_t>(offset), size);
    return IOStatus::OK();
  }
  void Hint(AccessPattern pattern) override {
    posix_fadvise(descriptor_, 0, 0, pattern == kRandom ? POSIX_FADV_RANDOM : POSIX_FADV_NORMAL);
  }

 private:
  // Reads until the end of the file at most. Returns 0 or an errno.
  int ReadAll(uint64_t offset, size_t size, char* out, size_t* got) const {
    while (*got < size) {
      const ssize_t part =
          pread(descriptor_, out + *got, size - *got, static_cast<off_t>(offset + *got));
      if (part == 0) break;
      if (part < 0 && errno != EINTR) return errno;
      if (part > 0) *got += static_cast<size_t>(part);
    }
    return 0;
  }

  // Returns false for anything but a full read. If that was an error, the read that waits meets it
  // again. Linux 5.9 and 5.10 may also report a false end of the file.
  bool ReadFromMemory(uint64_t offset, size_t size, char* out) const {
    if (has_flag_) {
      const iovec buffer = {out, size};
      const ssize_t got = preadv2(descriptor_, &buffer, 1, static_cast<off_t>(offset), RWF_NOWAIT);
      if (got >= 0) return static_cast<size_t>(got) == size;
      if (errno != EOPNOTSUPP && errno != ENOSYS && errno != EINVAL) return false;
      has_flag_ = false;
    }
    size_t got = 0;
    return IsInPageCache(offset, size) && ReadAll(offset, size, out, &got) == 0 && got == size;
  }

  // This serves file systems that reject RWF_NOWAIT, such as tmpfs. The mapping is never read.
  bool IsInPageCache(uint64_t offset, size_t size) const {
    std::call_once(mapped_, [this] {
      mapping_ = mmap(nullptr, bytes_, PROT_READ, MAP_SHARED, descriptor_, 0);
    });
    if (mapping_ == MAP_FAILED) return false;
    const auto page = static_cast<uint64_t>(getpagesize());
    const uint64_t first = offset - offset % page;
    const uint64_t bytes = offset + size - first;
    std::vector<unsigned char> pages((bytes + page - 1) / page);
    return mincore(static_cast<char*>(mapping_) + first, bytes, pages.data()) == 0 &&
           std::all_of(pages.begin(), pages.end(), [](unsigned char bits) { return bits & 1; });
  }

  bool IsRestOfLastPage(uint64_t offset, size_t size, size_t got) const {
    const uint64_t page = GetRequiredBufferAlignment();
    return offset % page == 0 && size % page == 0 && offset < bytes_ && offset + got == bytes_;
  }

  const int descriptor_;
  const std::string path_;
  const uint64_t bytes_;  // The size of the file when it was opened.
  mutable std::atomic<bool> has_flag_{true};
  mutable std::once_flag mapped_;
  mutable void* mapping_ = MAP_FAILED;
};

}  // namespace

IOStatus OpenTableFile(const std::string& path,
                       std::unique_ptr<rocksdb::FSRandomAccessFile>* file) {
  if (NoWait::active()) return RefuseToWait();
  int descriptor = -1;
  do {
    descriptor = open(path.c_str(), O_RDONLY | O_CLOEXEC);
  } while (descriptor < 0 && errno == EINTR);
  struct stat about = {};
  if (descriptor < 0 || fstat(descriptor, &about) != 0) {
    const int cause = errno;
    if (descriptor >= 0) close(descriptor);
    return TableError("opening a table", path, cause);
  }
  *file = std::make_unique<TableFile>(descriptor, path, static_cast<uint64_t>(about.st_size));
  return IOStatus::OK();
}

}  // namespace rasputin::kv
