// Detects every failed read of a table, even if RocksDB swallows the error.
//
// When an iterator of RocksDB 7.8.3 enters the next table of a level or skips a deleted span, it
// drops a level that it cannot read and reports no error (in its MergingIterator; 8.7 is
// correct). A reader therefore keeps a ReadWatch during each read and trusts it over RocksDB.
// Ingests and compactions keep one too, and rocks_files.h fails them if it has seen a failed read.
//
// rocks_table_file.h reports the errors of the operating system, and readers report what RocksDB
// returns. RocksDB 7 also swallows corruption errors, but builds them all with one constructor of
// rocksdb::Status. For that version, this program defines the constructor itself so that it
// reports, and the linker prefers it to the library's. A watch only sees its own thread.

#ifndef RASPUTIN_KV_ENGINE_ROCKS_READ_WATCH_H_
#define RASPUTIN_KV_ENGINE_ROCKS_READ_WATCH_H_

#include <rocksdb/slice.h>
#include <rocksdb/status.h>

#include <cstdint>
#include <memory>
#include <mutex>
#include <string>

namespace rasputin::kv {

class ReadWatch {
 public:
  // Joins the watches of threads that do one job. Unreadable() then covers them all.
  struct Team {
    std::mutex mutex;
    rocksdb::Status unreadable;
    bool has_misread = false;  // The disk has contradicted a read [C-31].
  };

  // `team` may be null, and must otherwise outlive the watch.
  explicit ReadWatch(Team* team = nullptr);
  ~ReadWatch() { innermost_ = outer_; }
  ReadWatch(const ReadWatch&) = delete;
  ReadWatch& operator=(const ReadWatch&) = delete;

  // Returns the first failure in this thread since the watch was created, or OK.
  const rocksdb::Status& failure() const { return failure_; }

  // Reports an error of any kind to this thread's innermost watch, if it has one.
  static void Report(const rocksdb::Status& status);
  // Works like Report for an error that certainly comes from reading a file.
  static void ReportUnreadable(const rocksdb::Status& status);
  // Returns the first damaged block or failed read that this thread's innermost watch has seen, or
  // OK. Unlike failure(), it leaves out the harmless errors of work that also writes.
  static rocksdb::Status Unreadable();
  static bool active() { return innermost_ != nullptr; }
  // Remembers a checksum of what a read has returned, if this thread has a watch.
  static void NoteRead(const std::shared_ptr<const std::string>& path, uint64_t offset,
                       const rocksdb::Slice& bytes);
  // Turns a corruption into a glitch if the disk now contradicts one of the last reads under this
  // thread's latest watch, which may have ended [C-31]. Any other status stays as it is.
  static rocksdb::Status Judge(const rocksdb::Status& status);
  // Returns whether this build detects damage. With RocksDB 7, it tries a damaged table once.
  static bool Works();

 private:
  static thread_local ReadWatch* innermost_;

  void SetUnreadable(const rocksdb::Status& status, const std::string* misread_path);

  ReadWatch* const outer_;
  Team* const team_;
  rocksdb::Status failure_;
  rocksdb::Status unreadable_;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_ROCKS_READ_WATCH_H_
