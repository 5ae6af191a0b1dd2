// A file system for RocksDB that waits when the disk is full, and lets no error go unnoticed.
//
// If a flush or compaction met a full disk, RocksDB would keep the error until a restart, or abort
// if it was built with assertions. These files therefore reserve the space for each write first,
// and block the background thread until that succeeds. Meanwhile the memtables fill up, and
// the engine refuses writes as in any stall. An exhausted quota counts as a full disk.
// A compaction gives up instead, and RocksDB repeats it a second later. Waiting would take all
// space that comes free, and keep the tables from a compaction that could drop their deleted rows.
//
// When file descriptors run out, creating a file waits too. Opening a file then fails for a
// foreground read, while background threads try again. See kv/engine/README.md. Thread-safe.

#ifndef RASPUTIN_KV_ENGINE_ROCKS_FILES_H_
#define RASPUTIN_KV_ENGINE_ROCKS_FILES_H_

#include <rocksdb/env.h>
#include <rocksdb/file_system.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <thread>

#include "kv/engine/rocks_table_file.h"

namespace rasputin::kv {

// The state that an engine shares with its files: whether they may wait, and how many do.
struct FileWaits {
  // While the engine is being opened this is false, and a full disk is an immediate error.
  std::atomic<bool> may_wait{false};
  // The number of threads that are waiting for disk space.
  std::atomic<int> waiting{0};
  // The number of threads that are waiting for a file descriptor.
  std::atomic<int> waiting_to_open{0};
  // A compaction gave up for lack of space shortly before this time, in Env::NowNanos. It may be 0.
  std::atomic<uint64_t> cramped_until_ns{0};
  // This thread purges a table of this size [C-35]. Other compactions leave it the room.
  std::atomic<std::thread::id> purger{};
  std::atomic<uint64_t> purge_bytes{0};
  ReadTimes reads;

  bool IsCramped() const {
    return cramped_until_ns > 0 && rocksdb::Env::Default()->NowNanos() < cramped_until_ns;
  }
};

// Repeats `attempt` while it fails for lack of space or descriptors and `waits` allows waiting.
rocksdb::Status RepeatWhileLacking(FileWaits* waits,
                                   const std::function<rocksdb::Status()>& attempt);

// Wraps `base`. Writable files wait if `waits` allows it, and report a failed append only when they
// are synced or closed. Tables are wrapped by rocks_table_file.h. A failed read fails
// the ingest or compaction that runs under a ReadWatch. Manifests are sealed (rocks_manifest.h),
// and new tables are read back (rocks_verify.h).
std::shared_ptr<rocksdb::FileSystem> NewWaitingFileSystem(
    const std::shared_ptr<rocksdb::FileSystem>& base, std::shared_ptr<FileWaits> waits);

// Returns a logger that writes RocksDB's messages to `path`, after renaming the previous file to
// `path`.old. It drops messages when the disk is full, where RocksDB's own logger may abort.
std::shared_ptr<rocksdb::Logger> NewInfoLog(const std::string& path);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_ROCKS_FILES_H_
