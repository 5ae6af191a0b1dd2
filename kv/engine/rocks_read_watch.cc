// See rocks_read_watch.h.

#include "kv/engine/rocks_read_watch.h"

#include <fcntl.h>
#include <rocksdb/env.h>
#include <rocksdb/options.h>
#include <rocksdb/sst_file_reader.h>
#include <rocksdb/sst_file_writer.h>
#include <string.h>
#include <unistd.h>

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "api/checksum/crc32c.h"
#include "kv/engine/reread.h"
#include "kv/engine/rocks_status.h"
#include "kv/engine/rocks_version.h"

// Later versions make and drop corruption errors even while they read a healthy table.
#if ROCKSDB_MAJOR == 7
namespace rocksdb {

// This replaces the library's constructor, and differs from it only in the last line.
Status::Status(Code code, SubCode subcode, const Slice& message, const Slice& detail,
               Severity severity)
    : code_(code),
      subcode_(subcode),
      sev_(severity),
      retryable_(false),
      data_loss_(false),
      scope_(0) {
  const char* const separator = detail.empty() ? "" : ": ";
  const size_t separator_bytes = strlen(separator);
  const size_t bytes = message.size() + separator_bytes + detail.size();
  char* const text = new char[bytes + 1];
  memcpy(text, message.data(), message.size());
  memcpy(text + message.size(), separator, separator_bytes);
  memcpy(text + message.size() + separator_bytes, detail.data(), detail.size());
  text[bytes] = '\0';
  state_.reset(text);
  rasputin::kv::ReadWatch::Report(*this);
}

}  // namespace rocksdb
#endif

namespace rasputin::kv {
namespace {

// Returns whether the status is an ordinary result of a read, as opposed to a failure.
bool IsOrdinaryResult(const rocksdb::Status& status) {
  return status.ok() || status.IsNotFound() || status.IsIncomplete() || status.IsTryAgain();
}

// Not each corruption counts: RocksDB makes and drops one whenever it asks whether a key is unset.
bool IsDamagedBlock(const rocksdb::Status& status) {
  return status.IsCorruption() && status.getState() != nullptr &&
         strstr(status.getState(), "block checksum mismatch") != nullptr;
}

bool NoticesADamagedTable() {
  constexpr char kPath[] = "/table";
  const std::unique_ptr<rocksdb::Env> memory(rocksdb::NewMemEnv(rocksdb::Env::Default()));
  rocksdb::Options options;
  options.env = memory.get();
  rocksdb::SstFileWriter writer{rocksdb::EnvOptions(), options};
  std::string table;
  const bool made = writer.Open(kPath).ok() && writer.Put("key", std::string(100, 'v')).ok() &&
                    writer.Finish().ok() &&
                    rocksdb::ReadFileToString(memory.get(), kPath, &table).ok();
  if (!made || table.empty()) return false;
  table[0] = static_cast<char>(table[0] ^ 1);  // This damages the first row.
  if (!rocksdb::WriteStringToFile(memory.get(), table, kPath).ok()) return false;
  rocksdb::SstFileReader reader(options);
  if (!reader.Open(kPath).ok()) return false;
  const std::unique_ptr<rocksdb::Iterator> rows(reader.NewIterator(rocksdb::ReadOptions()));
  const ReadWatch watch;
  rows->SeekToFirst();
  return watch.failure().IsCorruption() && ReadWatch::Unreadable().IsCorruption();
}

// The last reads of one thread.
class RecentReads {
 public:
  struct Read {
    std::shared_ptr<const std::string> path;
    uint64_t offset = 0;
    uint64_t size = 0;
    uint32_t checksum = 0;
  };

  void Add(Read read) {
    const size_t place = count_++ % kReadsMax;
    if (place == reads_.size()) reads_.emplace_back();
    reads_[place] = std::move(read);
  }
  void Clear() {
    count_ = 0;
    misread_ = nullptr;
  }

  // Returns the path of a file of which a read since Clear has proved wrong, or null.
  const std::string* FindMisread() {
    const size_t count = std::min(std::exchange(count_, 0), reads_.size());
    for (size_t i = 0; i < count; ++i) {
      if (!WasWrong(reads_[i])) continue;
      misread_ = reads_[i].path;
      ReportGlitch(*misread_);
    }
    return misread_.get();
  }

 private:
  static bool WasWrong(const Read& read) {
    const int descriptor = open(read.path->c_str(), O_RDONLY | O_CLOEXEC);
    if (descriptor < 0) return false;
    std::string bytes;
    const int cause = Reread(descriptor, read.offset, read.size, &bytes);
    close(descriptor);
    return cause == 0 && bytes.size() == read.size && api::Crc32c(bytes) != read.checksum;
  }

  // RocksDB checks a block right after its read. But a footer has no checksum, and a wrong one
  // shows a few reads later. Without the constructor above, a failure shows only after a seek has
  // opened and read a table of each level, and all those of level 0.
  static constexpr size_t kReadsMax = kIsRocksDb7 ? 8 : 1024;

  std::vector<Read> reads_;
  size_t count_ = 0;
  std::shared_ptr<const std::string> misread_;
};

thread_local RecentReads recent_reads;

}  // namespace

thread_local ReadWatch* ReadWatch::innermost_ = nullptr;

ReadWatch::ReadWatch(Team* team) : outer_(innermost_), team_(team) {
  if (outer_ == nullptr) recent_reads.Clear();
  innermost_ = this;
}

void ReadWatch::Report(const rocksdb::Status& status) {
  if (innermost_ == nullptr || IsOrdinaryResult(status)) return;
  if (innermost_->failure_.ok()) innermost_->failure_ = status;
  if (!innermost_->unreadable_.ok() || !IsDamagedBlock(status)) return;
  innermost_->SetUnreadable(status, recent_reads.FindMisread());  // RocksDB may read on for long.
}

void ReadWatch::SetUnreadable(const rocksdb::Status& status, const std::string* misread_path) {
  unreadable_ = status;
  if (team_ == nullptr) return;
  const std::lock_guard<std::mutex> lock(team_->mutex);
  if (team_->unreadable.ok()) team_->unreadable = status;
  if (misread_path != nullptr) team_->has_misread = true;
}

void ReadWatch::ReportUnreadable(const rocksdb::Status& status) {
  Report(status);
  if (innermost_ != nullptr && innermost_->unreadable_.ok())
    innermost_->SetUnreadable(status, nullptr);
}

rocksdb::Status ReadWatch::Unreadable() {
  if (innermost_ == nullptr) return rocksdb::Status::OK();
  if (innermost_->team_ == nullptr) return innermost_->unreadable_;
  const std::lock_guard<std::mutex> lock(innermost_->team_->mutex);
  return innermost_->team_->unreadable;
}

void ReadWatch::NoteRead(const std::shared_ptr<const std::string>& path, uint64_t offset,
                         const rocksdb::Slice& bytes) {
  if (innermost_ == nullptr) return;
  const uint32_t checksum = api::Crc32c(absl::string_view(bytes.data(), bytes.size()));
  recent_reads.Add({path, offset, bytes.size(), checksum});
}

rocksdb::Status ReadWatch::Judge(const rocksdb::Status& status) {
  const std::string* const path = status.IsCorruption() ? recent_reads.FindMisread() : nullptr;
  if (path == nullptr) return status;
  return GlitchIn(*path);
}

bool ReadWatch::Works() {
  static const bool works = !kIsRocksDb7 || NoticesADamagedTable();
  return works;
}

}  // namespace rasputin::kv
