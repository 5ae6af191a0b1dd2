// Wraps RocksDB's readable file of a table, so that it obeys NoWait and hides no failure.
//
// Failed, short and refused reads are reported to the ReadWatch of the reading thread. A table
// that has been read under NoWait or TableWaits holds a second descriptor. Thread-safe.

#ifndef RASPUTIN_KV_ENGINE_ROCKS_TABLE_FILE_H_
#define RASPUTIN_KV_ENGINE_ROCKS_TABLE_FILE_H_

#include <rocksdb/file_system.h>

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>

namespace rasputin::kv {

// Sums up the reads that are small enough to show the latency of the disk.
struct ReadTimes {
  std::atomic<uint64_t> count{0};
  std::atomic<uint64_t> ns{0};
};

// Under NoWait this is always refused. RocksDB overlooks some failed reads while it opens a table,
// and would keep the incomplete result for later readers. `times` must outlive the file.
rocksdb::IOStatus OpenTableFile(const std::string& path, const rocksdb::FileOptions& options,
                                rocksdb::FileSystem* base, ReadTimes* times,
                                std::unique_ptr<rocksdb::FSRandomAccessFile>* file);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_ROCKS_TABLE_FILE_H_
