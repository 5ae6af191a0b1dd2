// See rocks_files.h.
//
// The blocks of an append are allocated first, so that its sync needs no space. If the file system
// cannot allocate ahead, that error is ignored. Each append names its offset, so that it can be
// repeated if it fails half-way.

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

#include "absl/strings/str_cat.h"
#include "kv/engine/rocks_manifest.h"
#include "kv/engine/rocks_read_watch.h"
#include "kv/engine/rocks_status.h"
#include "kv/engine/rocks_table_file.h"
#include "kv/engine/rocks_verify.h"
#include "kv/engine/rocks_version.h"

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
// The store's own thread writes the manifest when it installs a snapshot. This much is allocated
// ahead, so that it rarely has to wait there.
constexpr uint64_t kManifestAheadBytes = 64 << 10;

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

// RocksDB may abort after a failed append, or overlook it. But it syncs each file before it relies
// on it, so failures are kept until then.
class WaitingFile : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  // `read_back` is null unless the file is a table. `table_folder` is empty unless that table is in
  // the database's own folder.
  WaitingFile(std::unique_ptr<FSWritableFile> file, std::shared_ptr<FileWaits> waits,
              std::unique_ptr<ReadBack> read_back, std::filesystem::path table_folder)
      : FSWritableFileOwnerWrapper(std::move(file)),
        waits_(std::move(waits)),
        read_back_(std::move(read_back)),
        table_folder_(std::move(table_folder)) {}

  IOStatus Append(const Slice& data, const IOOptions& options, IODebugContext* debug) override {
    if (!failure_.ok() || data.empty()) return IOStatus::OK();
    const auto write = [&] { return WriteAt(bytes_, data, options, debug); };
    if (!Compacts()) {
      Keep(WaitForSpace(waits_.get(), write));
    } else {
      Keep(bytes_ == 0 || LeavesRoom(data.size()) ? write() : IOStatus::NoSpace());
    }
    bytes_ += data.size();
    if (read_back_ != nullptr) {
      read_back_->NoteAppended(data);
    } else {
      unsynced_.append(data.data(), data.size());
    }
    return IOStatus::OK();
  }
  IOStatus Append(const Slice& data, const IOOptions& options, const rocksdb::DataVerificationInfo&,
                  IODebugContext* debug) override {
    return Append(data, options, debug);
  }
  // RocksDB would allocate a whole table ahead, and so take the last space of the disk.
  void PrepareWrite(size_t, size_t, const IOOptions&, IODebugContext*) override {}

  IOStatus RangeSync(uint64_t offset, uint64_t bytes, const IOOptions& options,
                     IODebugContext* debug) override {
    if (failure_.ok()) Keep(target()->RangeSync(offset, bytes, options, debug));
    return IOStatus::OK();
  }

  // The bytes are read back while that needs no disk. So a copy is checked in small steps.
  IOStatus InvalidateCache(size_t offset, size_t bytes) override {
    if (failure_.ok() && read_back_ != nullptr) Keep(read_back_->Check());
    return target()->InvalidateCache(offset, bytes);
  }

  // Linux forgets the pages of a failed sync, so they are written again before the next attempt. A
  // table is too large for that, and its writer begins anew instead.
  IOStatus Sync(const IOOptions& options, IODebugContext* debug) override {
    if (!failure_.ok()) return failure_;
    if (read_back_ != nullptr) {
      return Keep(target()->Sync(options, debug)).ok() ? Keep(read_back_->Check()) : failure_;
    }
    const std::string unsynced = std::exchange(unsynced_, {});
    bool again = false;
    return Keep(WaitForSpace(waits_.get(), [&] {
      IOStatus status;
      if (again) status = WriteAt(bytes_ - unsynced.size(), unsynced, options, debug);
      again = true;
      return status.ok() ? target()->Sync(options, debug) : status;
    }));
  }
  IOStatus Fsync(const IOOptions& options, IODebugContext* debug) override {
    return Sync(options, debug);
  }
  IOStatus Close(const IOOptions& options, IODebugContext* debug) override {
    Keep(target()->Close(options, debug));
    if (failure_.GetRetryable() && !IsGlitch(failure_) && !Purges()) {
      waits_->cramped_until_ns = rocksdb::Env::Default()->NowNanos() + kCrampedNs;
    }
    return failure_;
  }

 private:
  // Only compactions give the tables that they write there a priority.
  bool Compacts() { return !table_folder_.empty() && GetIOPriority() != rocksdb::Env::IO_TOTAL; }
  bool Purges() const { return waits_->purger == std::this_thread::get_id(); }

  IOStatus WriteAt(uint64_t offset, const Slice& data, const IOOptions& options,
                   IODebugContext* debug) {
    const IOStatus space = WithQuota(target()->Allocate(offset, data.size(), options, debug));
    return space.IsNoSpace() ? space : target()->PositionedAppend(data, offset, options, debug);
  }

  // Remembers the first failure, and returns it.
  IOStatus Keep(const IOStatus& status) {
    if (!failure_.ok() || status.ok()) return failure_;
    failure_ = WithQuota(status);
    if (failure_.IsNoSpace()) ReadWatch::Report(failure_);  // A copy then ends early.
    if (failure_.IsNoSpace() && Compacts()) {
      failure_ = IOStatus::IOError(kNoRoomToCompact);
      failure_.SetRetryable(true);
    }
    return failure_;
  }

  bool LeavesRoom(uint64_t bytes) const {
    std::error_code error;
    const std::filesystem::space_info space = std::filesystem::space(table_folder_, error);
    const uint64_t usual = std::min<uint64_t>(space.capacity / 32, kCompactionLeavesBytes);
    const uint64_t left = Purges() ? usual / 4 : usual + waits_->purge_bytes;
    return error || space.capacity == 0 || space.available >= bytes + left;
  }

  const std::shared_ptr<FileWaits> waits_;
  const std::unique_ptr<ReadBack> read_back_;
  const std::filesystem::path table_folder_;
  uint64_t bytes_ = 0;
  std::string unsynced_;  // It stays empty for a table.
  IOStatus failure_;      // After a failure, appends are dropped.
};

// Seals the manifest after each sync. Notes if it may hold a record that RocksDB believes to have
// failed.
class ManifestFile : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  ManifestFile(std::unique_ptr<FSWritableFile> file, std::unique_ptr<FSWritableFile> seal,
               std::shared_ptr<FileWaits> waits, std::atomic<bool>* in_doubt)
      : FSWritableFileOwnerWrapper(std::move(file)),
        seal_(std::move(seal)),
        waits_(std::move(waits)),
        in_doubt_(in_doubt) {}

  IOStatus Sync(const IOOptions& options, IODebugContext* debug) override {
    IOStatus status = target()->Sync(options, debug);
    const uint64_t bytes = target()->GetFileSize(options, debug);
    if (status.ok()) {
      status = WaitForSpace(waits_.get(), [&] {
        const IOStatus written = seal_->PositionedAppend(EncodeSeal(bytes), 0, options, debug);
        return written.ok() ? seal_->Sync(options, debug) : written;
      });
    }
    if (status.ok()) {
      target()->Allocate(bytes, kManifestAheadBytes, options, debug).PermitUncheckedError();
    } else {
      *in_doubt_ = true;
    }
    return status;
  }
  IOStatus Fsync(const IOOptions& options, IODebugContext* debug) override {
    return Sync(options, debug);
  }

 private:
  const std::unique_ptr<FSWritableFile> seal_;
  const std::shared_ptr<FileWaits> waits_;
  std::atomic<bool>* const in_doubt_;
};

// An ingest and a compaction sync the folder when they have read their input, and before they write
// the manifest. That is the last step at which they can be made to fail.
class GuardedFolder : public rocksdb::FSDirectoryWrapper {
 public:
  GuardedFolder(std::unique_ptr<rocksdb::FSDirectory> folder, std::atomic<bool>* in_doubt)
      : FSDirectoryWrapper(std::move(folder)), in_doubt_(in_doubt) {}

  IOStatus FsyncWithDirOptions(const IOOptions& options, IODebugContext* debug,
                               const rocksdb::DirFsyncOptions& why) override {
    rocksdb::Status read = ReadWatch::Unreadable();
    if (!read.ok() && why.reason == rocksdb::DirFsyncOptions::kNewFileSynced) {
      return rocksdb::status_to_io_status(std::move(read));
    }
    const IOStatus status = FSDirectoryWrapper::FsyncWithDirOptions(options, debug, why);
    if (status.ok()) return status;
    // CURRENT may name a new manifest now. The text hides a lack of space, so that nobody repeats.
    *in_doubt_ = true;
    return IOStatus::IOError(status.ToString(), "look at the disk, then start again");
  }

 private:
  std::atomic<bool>* const in_doubt_;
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
    std::unique_ptr<FSWritableFile> seal;
    std::unique_ptr<FSRandomAccessFile> readable;
    const std::filesystem::path name(path);
    const bool is_table = name.extension() == ".sst";
    const bool is_manifest = IsManifestPath(path);
    const IOStatus status = WaitForSpace(waits_.get(), [&] {
      const IOStatus created = target()->NewWritableFile(path, options, &made, debug);
      if (created.ok() && is_table) {
        return target()->NewRandomAccessFile(path, options, &readable, debug);
      }
      if (!created.ok() || !is_manifest) return created;
      return target()->NewWritableFile(SealPathOf(path), options, &seal, debug);
    });
    if (!status.ok()) return status;
    if (is_manifest) std::call_once(folder_known_, [&] { folder_ = name.parent_path(); });
    auto read_back = is_table ? std::make_unique<ReadBack>(std::move(readable), path) : nullptr;
    *file = std::make_unique<WaitingFile>(std::move(made), waits_, std::move(read_back),
                                          is_table && name.parent_path() == folder_ ? folder_ : "");
    if (is_manifest) {
      *file = std::make_unique<ManifestFile>(std::move(*file), std::move(seal), waits_,
                                             &manifest_in_doubt_);
      if constexpr (!kIsRocksDb7) *file = NewPortableManifest(std::move(*file));
    }
    return status;
  }

  IOStatus NewSequentialFile(const std::string& path, const FileOptions& options,
                             std::unique_ptr<rocksdb::FSSequentialFile>* file,
                             IODebugContext* debug) override {
    if (IsManifestPath(path)) return OpenManifest(target(), path, options, file);
    return target()->NewSequentialFile(path, options, file, debug);
  }

  IOStatus NewDirectory(const std::string& path, const IOOptions& options,
                        std::unique_ptr<rocksdb::FSDirectory>* folder,
                        IODebugContext* debug) override {
    const IOStatus status = target()->NewDirectory(path, options, folder, debug);
    if (status.ok()) {
      *folder = std::make_unique<GuardedFolder>(std::move(*folder), &manifest_in_doubt_);
    }
    return status;
  }

  IOStatus RenameFile(const std::string& from, const std::string& to, const IOOptions& options,
                      IODebugContext* debug) override {
    return WaitForSpace(waits_.get(),
                        [&] { return target()->RenameFile(from, to, options, debug); });
  }

  // After a failed sync of the manifest, RocksDB removes the table that it was ingesting. If the
  // record has reached the disk after all, the next start would miss that table and report damage.
  // So tables stay. The store stops after such a failure, and its next start removes unlisted ones.
  IOStatus DeleteFile(const std::string& path, const IOOptions& options,
                      IODebugContext* debug) override {
    const std::filesystem::path name(path);
    if (manifest_in_doubt_ && name.parent_path() == folder_ && name.extension() == ".sst") {
      return IOStatus::IOError(path, "the table is kept, because the manifest may list it");
    }
    if (IsManifestPath(path)) {
      if constexpr (kIsRocksDb7) {
        if (IOStatus status = CheckIsReplaced(name); !status.ok()) return status;
      }
      target()->DeleteFile(SealPathOf(path), options, debug).PermitUncheckedError();
    }
    return target()->DeleteFile(path, options, debug);
  }

  IOStatus NewRandomAccessFile(const std::string& path, const FileOptions& options,
                               std::unique_ptr<FSRandomAccessFile>* file,
                               IODebugContext* /*debug*/) override {
    return OpenTableFile(path, options, target(), &waits_->reads, file);
  }

 private:
  // If RocksDB 7 fails to begin a new manifest, it may take the one in use for obsolete.
  IOStatus CheckIsReplaced(const std::filesystem::path& manifest) {
    std::string current;
    IOStatus status =
        rocksdb::ReadFileToString(target(), manifest.parent_path() / "CURRENT", &current);
    if (!status.ok()) return status.IsPathNotFound() ? IOStatus::OK() : status;
    if (current == absl::StrCat(manifest.filename().string(), "\n")) {
      return IOStatus::IOError(manifest.string(), "the manifest is kept, because CURRENT names it");
    }
    // The name CURRENT may not be durable yet.
    std::unique_ptr<rocksdb::FSDirectory> folder;
    status = target()->NewDirectory(manifest.parent_path(), IOOptions(), &folder, nullptr);
    return status.ok() ? folder->Fsync(IOOptions(), nullptr) : status;
  }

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
