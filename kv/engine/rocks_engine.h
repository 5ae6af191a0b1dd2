// The engine of a real store: RocksDB with one column family and without its write-ahead log.
//
// The store's shared log serves as the write-ahead log: after a restart, unflushed writes are
// applied again from it. A flush makes a prefix of the batches durable, never a part of a batch.
// The threading rules of Engine apply. Flushes and compactions run in background threads.

#ifndef RASPUTIN_KV_ENGINE_ROCKS_ENGINE_H_
#define RASPUTIN_KV_ENGINE_ROCKS_ENGINE_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "kv/engine/engine.h"

namespace rasputin::kv {

struct RocksOptions {
  // A directory for this engine alone. It is created if it is missing, but its parent must exist.
  std::string path;
  // A memtable is flushed when it takes this much memory. Writes are refused while the memtable and
  // the one that is being flushed together take twice as much.
  uint64_t memtable_bytes = 48 << 20;
  // The memory for cached rows and for data, index and filter blocks. Expect all of it to be used.
  uint64_t block_cache_bytes = 64 << 20;
  // The size of one table (a sorted file). The base level holds at least four times as much.
  uint64_t table_bytes = 64 << 20;
  // Each open table takes a file descriptor, and a second one once it is read under NoWait.
  int open_tables_max = 512;
  // So many compactions may run at once. All engines of a process share these threads.
  int compaction_threads = 2;
  // A compaction of level 0 is divided among at most so many further threads.
  uint32_t subcompactions = 1;
  // Limits the write rate of flushes and compactions. 0 means no limit.
  uint64_t background_bytes_per_second_max = 0;
  // A deleted span that occupies at least this much in tables is compacted at once.
  uint64_t reclaim_bytes_min = 16 << 20;
  // Staging rows (Engine::NewIngest) fails if it would leave less than this free on the disk.
  uint64_t staging_leaves_free_bytes = 256 << 20;
  // Flushing on close shortens the next start. Tests turn it off to simulate a crash.
  bool flush_on_close = true;
  // The engine must exist, and no file is changed. Writes stay in memory, and flushes fail.
  bool read_only = false;
  // A write is not refused for a backlog, but waits for a flush if it must. Tools need this.
  bool blocking = false;
  // It is told how long each batch took to write, in the writing thread. It may be empty.
  std::function<void(std::chrono::nanoseconds)> on_written{};
  // A flush leaves rows whose keys begin with this byte in the row cache, while that is less than
  // half full. So data that has just been written is read from memory, also by a new leader.
  std::optional<char> cached_space{};
};

// Opens or creates an engine. The message of an error says what to do.
// - FAILED_PRECONDITION: the directory holds other files or a newer format, or this build cannot
//   detect damage (see rocks_read_watch.h). Nothing was changed.
// - UNAVAILABLE: another process uses the directory.
// - DATA_LOSS: the files are damaged.
// - PERMISSION_DENIED, NOT_FOUND, RESOURCE_EXHAUSTED, INTERNAL: the directory cannot be used.
//
// A full or faulty disk may destroy rows that are being staged. Engine::Ingest then returns
// ABORTED: nothing has changed, and the caller stages the rows anew.
absl::StatusOr<std::unique_ptr<Engine>> OpenRocksEngine(const RocksOptions& options);

// Verifies the checksums of the table whose name follows `*last`, or of the first table if `*last`
// is empty. Sets `*last` to that table's name, or to "" when no table is left. It bypasses the page
// cache where the file system allows that. Returns the number of bytes read, or DATA_LOSS with the
// name of a damaged file. Any thread may call it at any time, and a call reads up to one whole
// table. `engine` must come from OpenRocksEngine.
absl::StatusOr<uint64_t> VerifyNextTable(const Engine& engine, std::string* last);

// Returns the paths of the files that a restart of the engine would need, and that do not exist.
// Any thread may call it at any time. `engine` must come from OpenRocksEngine.
std::vector<std::string> ListMissingFiles(const Engine& engine);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_ROCKS_ENGINE_H_
