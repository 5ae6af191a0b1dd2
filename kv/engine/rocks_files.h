// Files of RocksDB that wait when the disk is full, instead of failing, and that tell of reads that
// fail.
//
// A flush or compaction that meets a full disk would leave RocksDB with an error that only a
// restart removes, or end the process (a build of RocksDB with assertions does). These files take
// the space of each write first and, while there is none, wait in RocksDB's own thread and try
// again; meanwhile memtables fill, and writes to the engine are refused as in any stall. An
// exhausted quota is a full disk. Too few descriptors are waited for, too, where a file is made;
// where one is opened, a reader is told, and RocksDB's own threads try again. Thread-safe.

#ifndef RASPUTIN_KV_ENGINE_ROCKS_FILES_H_
#define RASPUTIN_KV_ENGINE_ROCKS_FILES_H_

#include <rocksdb/env.h>
#include <rocksdb/file_system.h>

#include <atomic>
#include <memory>
#include <string>

namespace rasputin::kv {

// Whether files wait, and which do; shared by an engine and its files.
struct SpaceWatch {
  // False (while the engine is opened): a full disk is an error at once.
  std::atomic<bool> may_wait{false};
  // Threads that wait for space at this moment.
  std::atomic<int> waiting{0};
  // Threads that wait for a descriptor.
  std::atomic<int> waiting_to_open{0};
};

// The files of `base`; new ones wait as `watch` says, and all tell the ReadWatch of the thread that
// reads them.
std::shared_ptr<rocksdb::FileSystem> NewWaitingFileSystem(
    const std::shared_ptr<rocksdb::FileSystem>& base, std::shared_ptr<SpaceWatch> watch);

// RocksDB's own messages, in `path`; the last run's become `path`.old. What does not fit on the
// disk is dropped (RocksDB's logger may end the process).
std::shared_ptr<rocksdb::Logger> NewInfoLog(const std::string& path);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_ROCKS_FILES_H_
