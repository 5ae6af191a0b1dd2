// See rocks_files.h. Only creating a file and appending to it can need space.
//
// An append that failed half-way could not be repeated, so its blocks are allocated first. If the
// file system cannot allocate ahead, that error is ignored and the append is tried anyway.

#include "kv/engine/rocks_files.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <algorithm>
#include <filesystem>
#include <mutex>
#include <system_error>
#include <utility>

#include "kv/engine/rocks_read_watch.h"
#include "kv/engine/rocks_status.h"

namespace rasputin::kv {
namespace {

using rocksdb::FileOptions;
using rocksdb::FSRandomAccessFile;
using rocksdb::FSWritableFile;
using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;
using rocksdb::Slice;

constexpr int kRetryMicroseconds = 100'000;
// A compaction leaves this much to the log and to flushes, or less of a small disk.
constexpr uint64_t kCompactionLeavesBytes = 32 << 20;
// The disk counts as full for this long after a compaction has given up.
constexpr uint64_t kCrampedNs = 2'000'000'000;

// Converts an exhausted quota to the status of a full disk.
template <typename Status>
Status WithQuota(Status status) {
  if (!IsCausedBy(status, EDQUOT)) return status;
  return Status::NoSpace(status.getState());
}

// Repeats `attempt` while it fails for lack of space or descriptors and `waits` allows waiting.
template <typename Attempt>
auto WaitForSpace(FileWaits* waits, Attempt attempt) {
  auto status = WithQuota(attempt());
  std::atomic<int>* counted = nullptr;
  while (waits->may_wait && (status.IsNoSpace() || LacksDescriptors(status))) {
    std::atomic<int>* const wanted = status.IsNoSpace() ? &waits->waiting : &waits->waiting_to_open;
    if (wanted != counted) {
      ++*wanted;
      if (counted != nullptr) --*counted;
      counted = wanted;
    }
    rocksdb::Env::Default()->SleepForMicroseconds(kRetryMicroseconds);
    status = WithQuota(attempt());
  }
  if (counted != nullptr) --*counted;
  return status;
}

class WaitingFile : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  // `table_folder` is empty unless the file is a table in the database's own folder.
  WaitingFile(std::unique_ptr<FSWritableFile> file, std::shared_ptr<FileWaits> waits,
              std::filesystem::path table_folder)
      : FSWritableFileOwnerWrapper(std::move(file)),
        waits_(std::move(waits)),
        table_folder_(std::move(table_folder)) {}

  IOStatus Append(const Slice& data, const IOOptions& options, IODebugContext* debug) override {
    const IOStatus space = ReserveSpace(data.size(), options, debug);
    if (space.IsNoSpace() || given_up_) return space;
    return WithQuota(target()->Append(data, options, debug));
  }
  IOStatus Append(const Slice& data, const IOOptions& options,
                  const rocksdb::DataVerificationInfo& verification,
                  IODebugContext* debug) override {
    const IOStatus space = ReserveSpace(data.size(), options, debug);
    if (space.IsNoSpace() || given_up_) return space;
    return WithQuota(target()->Append(data, options, verification, debug));
  }
  // RocksDB would allocate a whole table ahead, and so take the last space of the disk.
  void PrepareWrite(size_t, size_t, const IOOptions&, IODebugContext*) override {}

  // Giving up is only reported here, because RocksDB may abort after a failed append. It closes a
  // table before it uses it, and removes the table if that fails.
  IOStatus Close(const IOOptions& options, IODebugContext* debug) override {
    IOStatus status = target()->Close(options, debug);
    if (!given_up_) return status;
    waits_->cramped_until_ns = rocksdb::Env::Default()->NowNanos() + kCrampedNs;
    status = IOStatus::IOError("the disk has no room for this compaction");
    status.SetRetryable(true);
    return status;
  }

 private:
  IOStatus ReserveSpace(size_t bytes, const IOOptions& options, IODebugContext* debug) {
    if (bytes == 0 || given_up_) return IOStatus::OK();
    const uint64_t size = target()->GetFileSize(options, debug);
    const auto allocate = [&] { return target()->Allocate(size, bytes, options, debug); };
    // Only compactions give the tables that they write there a priority.
    const bool compacts = !table_folder_.empty() && GetIOPriority() != rocksdb::Env::IO_TOTAL;
    if (!compacts) return WaitForSpace(waits_.get(), allocate);
    given_up_ = (size > 0 && !LeavesRoom(bytes)) || WithQuota(allocate()).IsNoSpace();
    return IOStatus::OK();
  }

  bool LeavesRoom(uint64_t bytes) const {
    std::error_code error;
    const std::filesystem::space_info space = std::filesystem::space(table_folder_, error);
    return error || space.capacity == 0 ||
           space.available >=
               bytes + std::min<uint64_t>(space.capacity / 32, kCompactionLeavesBytes);
  }

  const std::shared_ptr<FileWaits> waits_;
  const std::filesystem::path table_folder_;
  bool given_up_ = false;  // Appends are dropped, and closing fails.
};

// Notes whether the manifest may hold a record that RocksDB believes to have failed.
class ManifestFile : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  ManifestFile(std::unique_ptr<FSWritableFile> file, std::atomic<bool>* in_doubt)
      : FSWritableFileOwnerWrapper(std::move(file)), in_doubt_(in_doubt) {}

  IOStatus Sync(const IOOptions& options, IODebugContext* debug) override {
    return Note(target()->Sync(options, debug));
  }
  IOStatus Fsync(const IOOptions& options, IODebugContext* debug) override {
    return Note(target()->Fsync(options, debug));
  }

 private:
  IOStatus Note(IOStatus status) {
    *in_doubt_ = !status.ok();
    return status;
  }

  std::atomic<bool>* const in_doubt_;
};

// Reports failed and short reads to the ReadWatch. A read is short if a damaged table points beyond
// its own end. In a healthy table, only page-aligned read-ahead of the last page is short.
class ReportingFile : public rocksdb::FSRandomAccessFileOwnerWrapper {
 public:
  ReportingFile(std::unique_ptr<FSRandomAccessFile> file, std::string path, uint64_t bytes)
      : FSRandomAccessFileOwnerWrapper(std::move(file)), path_(std::move(path)), bytes_(bytes) {}

  IOStatus Read(uint64_t offset, size_t size, const IOOptions& options, Slice* result,
                char* scratch, IODebugContext* debug) const override {
    IOStatus status = target()->Read(offset, size, options, result, scratch, debug);
    if (!status.ok()) {
      ReadWatch::Report(status);
    } else if (result->size() < size && !IsRestOfLastPage(offset, size, result->size())) {
      ReadWatch::Report(rocksdb::Status::Corruption(path_, "a read beyond the end of the file"));
    }
    return status;
  }

 private:
  bool IsRestOfLastPage(uint64_t offset, size_t size, size_t got) const {
    const uint64_t page = target()->GetRequiredBufferAlignment();
    return offset % page == 0 && size % page == 0 && offset < bytes_ && offset + got == bytes_;
  }

  const std::string path_;
  const uint64_t bytes_;  // The size of the file when it was opened.
};

class WaitingFileSystem : public rocksdb::FileSystemWrapper {
 public:
  WaitingFileSystem(const std::shared_ptr<rocksdb::FileSystem>& base,
                    std::shared_ptr<FileWaits> waits)
      : FileSystemWrapper(base), waits_(std::move(waits)) {}

  const char* Name() const override { return "WaitingFileSystem"; }

  IOStatus NewWritableFile(const std::string& path, const FileOptions& options,
                           std::unique_ptr<FSWritableFile>* file, IODebugContext* debug) override {
    std::unique_ptr<FSWritableFile> made;
    const IOStatus status = WaitForSpace(
        waits_.get(), [&] { return target()->NewWritableFile(path, options, &made, debug); });
    if (!status.ok()) return status;
    const std::filesystem::path name(path);
    if (name.filename().string().rfind("MANIFEST-", 0) == 0) {
      std::call_once(folder_known_, [&] { folder_ = name.parent_path(); });
      made = std::make_unique<ManifestFile>(std::move(made), &manifest_in_doubt_);
    }
    const bool is_table = name.extension() == ".sst" && name.parent_path() == folder_;
    *file = std::make_unique<WaitingFile>(std::move(made), waits_, is_table ? folder_ : "");
    return status;
  }

  // After a failed sync of the manifest, RocksDB removes the table that it was ingesting. If the
  // record has reached the disk after all, the next start would miss that table and report damage.
  // So tables stay, and RocksDB removes unlisted ones later.
  IOStatus DeleteFile(const std::string& path, const IOOptions& options,
                      IODebugContext* debug) override {
    const std::filesystem::path name(path);
    if (manifest_in_doubt_ && name.parent_path() == folder_ && name.extension() == ".sst") {
      return IOStatus::IOError(path, "the table is kept, because the manifest may list it");
    }
    return target()->DeleteFile(path, options, debug);
  }

  IOStatus NewRandomAccessFile(const std::string& path, const FileOptions& options,
                               std::unique_ptr<FSRandomAccessFile>* file,
                               IODebugContext* debug) override {
    std::unique_ptr<FSRandomAccessFile> opened;
    IOStatus status = target()->NewRandomAccessFile(path, options, &opened, debug);
    uint64_t bytes = 0;
    if (status.ok()) status = target()->GetFileSize(path, options.io_options, &bytes, debug);
    if (status.ok()) {
      *file = std::make_unique<ReportingFile>(std::move(opened), path, bytes);
      return status;
    }
    // RocksDB repeats a compaction after a retryable error. Any other error lasts until a restart.
    if (LacksDescriptors(status)) status.SetRetryable(true);
    ReadWatch::Report(status);
    return status;
  }

 private:
  const std::shared_ptr<FileWaits> waits_;
  std::once_flag folder_known_;
  std::filesystem::path folder_;  // It holds the manifest and the tables.
  std::atomic<bool> manifest_in_doubt_{false};
};

class InfoLog : public rocksdb::Logger {
 public:
  explicit InfoLog(FILE* file) : file_(file) {}
  ~InfoLog() override { Close().PermitUncheckedError(); }

  void Logv(const char* format, va_list arguments) override {
    rocksdb::Env* const env = rocksdb::Env::Default();
    const uint64_t now_us = env->NowMicros();
    char line[kLineBytesMax];
    const int head =
        snprintf(line, sizeof(line), "%.19s.%06u ", env->TimeToString(now_us / 1'000'000).c_str(),
                 static_cast<unsigned>(now_us % 1'000'000));
    vsnprintf(line + head, sizeof(line) - static_cast<size_t>(head) - 1, format, arguments);
    size_t length = strlen(line);
    if (line[length - 1] != '\n') line[length++] = '\n';  // Some messages already end the line.
    fwrite(line, 1, length, file_);  // A single call keeps lines of different threads apart.
    fflush(file_);
  }
  using Logger::Logv;

 protected:
  rocksdb::Status CloseImpl() override {
    if (file_ != nullptr) fclose(file_);
    file_ = nullptr;
    return rocksdb::Status::OK();
  }

 private:
  static constexpr size_t kLineBytesMax = 8192;
  FILE* file_;
};

}  // namespace

rocksdb::Status RepeatWhileLacking(FileWaits* waits,
                                   const std::function<rocksdb::Status()>& attempt) {
  return WaitForSpace(waits, attempt);
}

std::shared_ptr<rocksdb::Logger> NewInfoLog(const std::string& path) {
  rename(path.c_str(), (path + ".old").c_str());
  FILE* const file = fopen(path.c_str(), "we");
  return file == nullptr ? nullptr : std::make_shared<InfoLog>(file);
}

std::shared_ptr<rocksdb::FileSystem> NewWaitingFileSystem(
    const std::shared_ptr<rocksdb::FileSystem>& base, std::shared_ptr<FileWaits> waits) {
  return std::make_shared<WaitingFileSystem>(base, std::move(waits));
}

}  // namespace rasputin::kv
