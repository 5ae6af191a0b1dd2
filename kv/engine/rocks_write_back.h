// Keeps writes in a memtable, and writes them back to the tables on the disk in the thread "flush".
//
// A read asks the *active* memtable, the *frozen* one if a flush is running, the row cache and the
// tables, in that order. A flush freezes the active memtable between two batches, adds it to the
// tables, corrects the row cache, and only then drops it. So the cache can be out of date only for
// keys that a memtable still answers. The threading rules of Engine apply, but any thread may
// flush.

#ifndef RASPUTIN_KV_ENGINE_ROCKS_WRITE_BACK_H_
#define RASPUTIN_KV_ENGINE_ROCKS_WRITE_BACK_H_

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "kv/engine/engine.h"
#include "kv/engine/rocks_memtable.h"
#include "kv/engine/rocks_reader_lock.h"
#include "kv/engine/rocks_row_cache.h"

namespace rasputin::kv {

class WriteBack {
 public:
  // Applies a memtable to the tables, atomically and durably. It may block. After an error, all
  // writes and flushes fail with that error.
  using AddToTables = std::function<absl::Status(const Memtable&)>;

  // See RocksOptions for `memtable_bytes` and `cached_space`. `cache` must outlive this object.
  WriteBack(uint64_t memtable_bytes, RowCache* cache, AddToTables add_to_tables,
            std::optional<char> cached_space = std::nullopt);
  ~WriteBack();  // Waits for a running flush, and starts no other.

  // These work as the methods of Engine. The functions that they take reach the tables.
  absl::Status Write(const EngineBatch& batch);
  RowCache::Result Get(absl::string_view key, absl::FunctionRef<RowCache::Result()> look_up) const;
  // Works like Get, but returns nullopt where that would ask the tables.
  std::optional<RowCache::Result> Find(const HashedKey& hashed) const;
  // If `passes_max` is 0, the iterator never pauses.
  std::unique_ptr<EngineIterator> NewIterator(
      absl::string_view begin, absl::string_view end, uint64_t passes_max,
      absl::FunctionRef<std::unique_ptr<EngineIterator>()> iterate_tables) const;
  // Returns views of the memtables, the older one first. They belong on top of the tables as the
  // last call of `pin_tables` has found them.
  std::vector<std::shared_ptr<const Memtable::View>> NewViews(
      absl::FunctionRef<void()> pin_tables) const;
  absl::Status StartFlush();
  uint64_t UnflushedBytes() const;
  uint64_t BytesAwaitingFlush() const;
  // See EngineDebt. It rises from 0 to 1 while the second half of the second memtable fills.
  double Pressure() const;
  // Counts only the memtables.
  uint64_t ApproximateBytes(absl::string_view begin, absl::string_view end) const;

  // Makes all writes so far durable. Returns RESOURCE_EXHAUSTED if `stuck` returns true first. The
  // flush then continues in the background.
  absl::Status FlushAndWait(absl::FunctionRef<bool()> stuck);
  // Runs `replace`, which changes the tables within `spans`. All writes must be flushed (CHECK).
  absl::Status Replace(const std::vector<KeySpan>& spans,
                       absl::FunctionRef<absl::Status()> replace);
  // Lets no further flush begin. Returns false if `stuck` returns true before a running one has
  // ended. The destructor would then block.
  bool Stop(absl::FunctionRef<bool()> stuck);

 private:
  void RequestFlush();  // The caller holds `mutex_`.
  void Run();
  absl::Status Flush();
  // The caller holds `mutex_`.
  void SetMemtables(std::shared_ptr<Memtable> active, std::shared_ptr<const Memtable> frozen);

  const uint64_t memtable_bytes_;
  RowCache* const cache_;
  const AddToTables add_to_tables_;
  const std::optional<char> cached_space_;

  // Reading these pointers takes `readers_` or `mutex_`, and changing them takes both.
  std::shared_ptr<Memtable> active_;
  std::shared_ptr<const Memtable> frozen_;  // Null unless a flush is running or has failed.
  std::atomic<uint64_t> generation_{0};     // Counts the changes of the pointers.
  mutable ReaderLock readers_;

  mutable std::mutex mutex_;  // Protects the fields below, and writes to the active memtable.
  std::condition_variable changed_;
  uint64_t flushes_wanted_ = 0;
  uint64_t flushes_done_ = 0;
  absl::Status failure_;
  bool stopping_ = false;
  bool has_ended_ = false;
  std::thread thread_;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_ROCKS_WRITE_BACK_H_
