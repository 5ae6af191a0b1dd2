// See rocks_read_watch.h.

#include "kv/engine/rocks_read_watch.h"

#include <rocksdb/env.h>
#include <rocksdb/options.h>
#include <rocksdb/sst_file_reader.h>
#include <rocksdb/sst_file_writer.h>
#include <string.h>

#include <memory>
#include <optional>
#include <string>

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

// A compaction is not divided, so the thread that announces it does all of its work.
class CompactionWatcher : public rocksdb::EventListener {
 public:
  void OnCompactionBegin(rocksdb::DB*, const rocksdb::CompactionJobInfo&) override {
    Watch().emplace();
  }
  void OnCompactionCompleted(rocksdb::DB*, const rocksdb::CompactionJobInfo&) override {
    Watch().reset();
  }

 private:
  static std::optional<ReadWatch>& Watch() {
    thread_local std::optional<ReadWatch> watch;
    return watch;
  }
};

}  // namespace

thread_local ReadWatch* ReadWatch::innermost_ = nullptr;

void ReadWatch::Report(const rocksdb::Status& status) {
  if (innermost_ == nullptr || IsOrdinaryResult(status)) return;
  if (innermost_->failure_.ok()) innermost_->failure_ = status;
  if (innermost_->unreadable_.ok() && IsDamagedBlock(status)) innermost_->unreadable_ = status;
}

void ReadWatch::ReportUnreadable(const rocksdb::Status& status) {
  Report(status);
  if (innermost_ != nullptr && innermost_->unreadable_.ok()) innermost_->unreadable_ = status;
}

rocksdb::Status ReadWatch::Unreadable() {
  return innermost_ == nullptr ? rocksdb::Status::OK() : innermost_->unreadable_;
}

std::shared_ptr<rocksdb::EventListener> NewCompactionWatcher() {
  return std::make_shared<CompactionWatcher>();
}

bool ReadWatch::Works() {
  static const bool works = NoticesADamagedTable();
  return works;
}

}  // namespace rasputin::kv
