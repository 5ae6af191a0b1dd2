// Guards RocksDB's compactions against failed reads and glitches.
//
// Each compaction in RocksDB's own threads runs under a ReadWatch. It is repeated if a corruption
// was a wrong read [C-31] or lay in its own output [C-32]. One that finds no room gives its space
// back at once. Thread-safe.

#ifndef RASPUTIN_KV_ENGINE_ROCKS_COMPACTIONS_H_
#define RASPUTIN_KV_ENGINE_ROCKS_COMPACTIONS_H_

#include <rocksdb/listener.h>

#include <memory>

namespace rasputin::kv {

// Listeners that follow this one do not see the errors after which a compaction is repeated.
std::shared_ptr<rocksdb::EventListener> NewCompactionWatcher();

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_ROCKS_COMPACTIONS_H_
