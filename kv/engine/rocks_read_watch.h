// Notices every read of a table that fails, whatever RocksDB makes of the failure.
//
// RocksDB 7.8.3 forgets some: where an iterator enters the next table of a level, or leaps over
// deleted keys, it drops a level that it cannot read and goes on as if there were no rows
// (table/merging_iterator.cc; 8.7 does not). So whoever reads keeps a ReadWatch meanwhile, and
// believes it rather than RocksDB. It is told by the constructor of rocksdb::Status with a text,
// through which all that RocksDB calls damage comes: this program defines that constructor itself,
// and the linker prefers it to the library's. Failures of the operating system are told by
// rocks_files. Works() proves it. One thread reads and watches; other threads do not disturb it.

#ifndef RASPUTIN_KV_ENGINE_ROCKS_READ_WATCH_H_
#define RASPUTIN_KV_ENGINE_ROCKS_READ_WATCH_H_

#include <rocksdb/status.h>

namespace rasputin::kv {

class ReadWatch {
 public:
  ReadWatch() : outer_(innermost_) { innermost_ = this; }
  ~ReadWatch() { innermost_ = outer_; }
  ReadWatch(const ReadWatch&) = delete;
  ReadWatch& operator=(const ReadWatch&) = delete;

  // The first failure of this thread's reads since it began; OK: there was none.
  const rocksdb::Status& failure() const { return failure_; }

  // This thread reads for somebody who waits, and not for RocksDB's own purposes.
  static bool Watching() { return innermost_ != nullptr; }
  // A read of this thread has failed.
  static void Tell(const rocksdb::Status& status);
  // Whether damage is noticed in this build: reads a damaged table in memory, once in a process.
  static bool Works();

 private:
  static thread_local ReadWatch* innermost_;

  ReadWatch* const outer_;
  rocksdb::Status failure_;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_ROCKS_READ_WATCH_H_
