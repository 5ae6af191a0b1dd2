// Adds a memtable to RocksDB as one sorted file.
//
// Ingesting the file is atomic and durable, so a crash leaves either all edits of the memtable or
// none. Only one flush of a database may run at a time.

#ifndef RASPUTIN_KV_ENGINE_ROCKS_FLUSH_H_
#define RASPUTIN_KV_ENGINE_ROCKS_FLUSH_H_

#include <rocksdb/db.h>

#include <string>

#include "absl/status/status.h"
#include "kv/engine/rocks_files.h"
#include "kv/engine/rocks_memtable.h"

namespace rasputin::kv {

// Writes `memtable`, which must not be empty, to `path` and moves that file into `db`. While space
// or descriptors are lacking, it blocks and is counted in `waits`. After a glitch it begins anew.
// With `saves_space`, the deletions of many neighbouring rows become one range deletion.
absl::Status FlushMemtable(const Memtable& memtable, const std::string& path, bool saves_space,
                           rocksdb::DB* db, FileWaits* waits);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_ROCKS_FLUSH_H_
