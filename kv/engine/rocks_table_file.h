// Opens a table for RocksDB to read, in a way that obeys NoWait and hides no failure.
//
// Failed, short and refused reads are reported to the ReadWatch of the reading thread. RocksDB's
// own file cannot be wrapped for this, because it keeps its descriptor to itself. Thread-safe.

#ifndef RASPUTIN_KV_ENGINE_ROCKS_TABLE_FILE_H_
#define RASPUTIN_KV_ENGINE_ROCKS_TABLE_FILE_H_

#include <rocksdb/file_system.h>

#include <memory>
#include <string>

namespace rasputin::kv {

// Under NoWait this is always refused. RocksDB overlooks some failed reads while it opens a table,
// and would keep the incomplete result for later readers.
rocksdb::IOStatus OpenTableFile(const std::string& path,
                                std::unique_ptr<rocksdb::FSRandomAccessFile>* file);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_ROCKS_TABLE_FILE_H_
