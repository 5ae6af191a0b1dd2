// See rocks_table_file.h.

#include "kv/engine/rocks_table_file.h"

#include <errno.h>
#include <fcntl.h>
#include <rocksdb/env.h>
#include <sys/mman.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <mutex>
#include <utility>
#include <vector>

#include "kv/engine/no_wait.h"
#include "kv/engine/rocks_read_watch.h"
#include "kv/engine/rocks_status.h"
#include "kv/engine/table_waits.h"

namespace rasputin::kv {
namespace {

using rocksdb::IOStatus;

IOStatus Reported(IOStatus status) {
  ReadWatch::ReportUnreadable(status);
  return status;
}

IOStatus RefuseToWait() {
  NoWait::Refuse();
  return IOStatus::IOError(kNotInMemory);
}

// Reads what the page cache holds of a file, which RocksDB does not offer. RocksDB keeps its
// descriptor to itself, so the first read opens a second one.
class PageCacheReader {
 public:
  PageCacheReader(const std::string* path, uint64_t bytes) : path_(path), bytes_(bytes) {}
  ~PageCacheReader() {
    if (mapping_ != MAP_FAILED) munmap(mapping_, bytes_);
    if (descriptor_ >= 0) close(descriptor_);
  }
  PageCacheReader(const PageCacheReader&) = delete;
  PageCacheReader& operator=(const PageCacheReader&) = delete;

  // Returns false for anything but a full read. If that was an error, the read that waits meets it
  // again. Linux 5.9 and 5.10 may also report a false end of the file.
  bool Read(uint64_t offset, size_t size, char* out) {
    if (descriptor_ < 0 && !Open()) return false;
    const auto start = static_cast<off_t>(offset);
    if (has_flag_) {
      const iovec buffer = {out, size};
      const ssize_t got = preadv2(descriptor_, &buffer, 1, start, RWF_NOWAIT);
      if (got >= 0) return static_cast<size_t>(got) == size;
      if (errno != EOPNOTSUPP && errno != ENOSYS && errno != EINVAL) return false;
      has_flag_ = false;
    }
    return IsInPageCache(offset, size) &&
           pread(descriptor_, out, size, start) == static_cast<ssize_t>(size);
  }

 private:
  // This needs no disk, because RocksDB's descriptor keeps the path and the inode in memory.
  bool Open() {
    const std::lock_guard<std::mutex> lock(opening_);
    if (descriptor_ >= 0) return true;
    const int opened = open(path_->c_str(), O_RDONLY | O_CLOEXEC);
    if (opened < 0) return false;
    posix_fadvise(opened, 0, 0, POSIX_FADV_RANDOM);  // A miss must not start a long read-ahead.
    descriptor_ = opened;
    return true;
  }

  // This serves file systems that reject RWF_NOWAIT, such as tmpfs. The mapping is never read.
  bool IsInPageCache(uint64_t offset, size_t size) {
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

  const std::string* const path_;
  const uint64_t bytes_;
  std::mutex opening_;
  std::atomic<int> descriptor_{-1};
  std::atomic<bool> has_flag_{true};
  std::once_flag mapped_;
  void* mapping_ = MAP_FAILED;
};

constexpr size_t kTimedReadBytesMax = 128 << 10;

class TableFile final : public rocksdb::FSRandomAccessFileOwnerWrapper {
 public:
  TableFile(std::unique_ptr<rocksdb::FSRandomAccessFile> file, std::string path, uint64_t bytes,
            ReadTimes* times)
      : FSRandomAccessFileOwnerWrapper(std::move(file)),
        path_(std::make_shared<const std::string>(std::move(path))),
        bytes_(bytes),
        times_(times) {}

  IOStatus Read(uint64_t offset, size_t size, const rocksdb::IOOptions& options,
                rocksdb::Slice* result, char* scratch,
                rocksdb::IODebugContext* debug) const override {
    if (TableWaits::active() && !NoWait::active()) {
      if (page_cache_.Read(offset, size, scratch)) {
        *result = rocksdb::Slice(scratch, size);
        ReadWatch::NoteRead(path_, offset, *result);
        return IOStatus::OK();
      }
      TableWaits::Add();
    }
    const uint64_t began_ns = rocksdb::Env::Default()->NowNanos();
    IOStatus status = NoWait::active()
                          ? ReadWithoutWaiting(offset, size, result, scratch)
                          : target()->Read(offset, size, options, result, scratch, debug);
    if (status.ok() && size <= kTimedReadBytesMax) {
      times_->ns += rocksdb::Env::Default()->NowNanos() - began_ns;
      ++times_->count;
    }
    Watch(status, offset, size, *result);
    return status;
  }

  IOStatus MultiRead(rocksdb::FSReadRequest* requests, size_t count,
                     const rocksdb::IOOptions& options, rocksdb::IODebugContext* debug) override {
    if (!NoWait::active()) {
      IOStatus status = target()->MultiRead(requests, count, options, debug);
      if (!status.ok()) return Reported(std::move(status));
    }
    for (size_t i = 0; i < count; ++i) {
      rocksdb::FSReadRequest& one = requests[i];
      if (NoWait::active()) {
        one.status = ReadWithoutWaiting(one.offset, one.len, &one.result, one.scratch);
      }
      Watch(one.status, one.offset, one.len, one.result);
    }
    return IOStatus::OK();
  }

  // This is only advice, and giving it may wait.
  IOStatus Prefetch(uint64_t offset, size_t size, const rocksdb::IOOptions& options,
                    rocksdb::IODebugContext* debug) override {
    return NoWait::active() ? IOStatus::OK() : target()->Prefetch(offset, size, options, debug);
  }

 private:
  IOStatus ReadWithoutWaiting(uint64_t offset, size_t size, rocksdb::Slice* result,
                              char* scratch) const {
    const size_t there = std::min<uint64_t>(size, bytes_ - std::min(offset, bytes_));
    const bool is_read = there == 0 || page_cache_.Read(offset, there, scratch);
    *result = rocksdb::Slice(scratch, is_read ? there : 0);
    return is_read ? IOStatus::OK() : RefuseToWait();
  }

  // A read is short if a damaged table points beyond its own end. In a healthy table, only
  // page-aligned read-ahead of the last page is short.
  void Watch(const IOStatus& status, uint64_t offset, size_t size,
             const rocksdb::Slice& got) const {
    if (!status.ok()) return ReadWatch::ReportUnreadable(status);
    ReadWatch::NoteRead(path_, offset, got);
    if (got.size() < size && !IsRestOfLastPage(offset, size, got.size())) {
      ReadWatch::ReportUnreadable(
          rocksdb::Status::Corruption(*path_, "a read beyond the end of the file"));
    }
  }

  bool IsRestOfLastPage(uint64_t offset, size_t size, size_t got) const {
    const uint64_t page = GetRequiredBufferAlignment();
    return offset % page == 0 && size % page == 0 && offset < bytes_ && offset + got == bytes_;
  }

  const std::shared_ptr<const std::string> path_;
  const uint64_t bytes_;  // The size of the file when it was opened.
  ReadTimes* const times_;
  mutable PageCacheReader page_cache_{path_.get(), bytes_};
};

}  // namespace

IOStatus OpenTableFile(const std::string& path, const rocksdb::FileOptions& options,
                       rocksdb::FileSystem* base, ReadTimes* times,
                       std::unique_ptr<rocksdb::FSRandomAccessFile>* file) {
  if (NoWait::active()) return Reported(RefuseToWait());
  std::unique_ptr<rocksdb::FSRandomAccessFile> opened;
  IOStatus status = base->NewRandomAccessFile(path, options, &opened, nullptr);
  uint64_t bytes = 0;
  if (status.ok()) status = base->GetFileSize(path, options.io_options, &bytes, nullptr);
  if (!status.ok()) {
    // RocksDB repeats a compaction after a retryable error. Any other error lasts until a restart.
    if (LacksDescriptors(status)) status.SetRetryable(true);
    return Reported(std::move(status));
  }
  *file = std::make_unique<TableFile>(std::move(opened), path, bytes, times);
  return status;
}

}  // namespace rasputin::kv
