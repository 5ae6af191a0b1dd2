// Looks keys up in RocksDB's tables, each time under a ReadWatch.
//
// It knows nothing of the memtables, and neither asks nor fills the row cache. A read that NoWait
// has refused always fails, also where RocksDB went on without it. After many refusals in a row,
// most lookups under NoWait are refused without a search. The class is thread-safe.

#ifndef RASPUTIN_KV_ENGINE_ROCKS_LOOKUP_H_
#define RASPUTIN_KV_ENGINE_ROCKS_LOOKUP_H_

#include <rocksdb/db.h>

#include <atomic>
#include <vector>

#include "absl/strings/string_view.h"
#include "kv/engine/rocks_caches.h"
#include "kv/engine/rocks_row_cache.h"

namespace rasputin::kv {

class RocksLookup {
 public:
  // The arguments must outlive the object.
  RocksLookup(rocksdb::DB* db, const RocksCaches* caches) : db_(db), caches_(caches) {}

  // Without a `snapshot`, it reads the newest tables.
  RowCache::Result Get(absl::string_view key, const rocksdb::Snapshot* snapshot = nullptr) const;
  std::vector<RowCache::Result> GetMany(const std::vector<absl::string_view>& keys) const;

 private:
  rocksdb::ReadOptions Options() const;
  void NoteFound(size_t row_bytes) const;
  // Returns whether a lookup under NoWait is so unlikely to succeed that it is not tried.
  bool SkipsSearch() const;
  void NoteSearch(bool was_refused) const;

  rocksdb::DB* const db_;
  const RocksCaches* const caches_;
  // This many further lookups fill the block cache, because a row was too large for the row cache.
  // Threads may lose each other's changes of it.
  mutable std::atomic<int> fills_left_{0};
  // Counts the lookups under NoWait since the last one that succeeded, and is just as inexact.
  mutable std::atomic<unsigned> refusals_{0};
  // This many further calls of GetMany look each key up alone, because one had to do that anyway.
  mutable std::atomic<int> single_batches_left_{0};
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_ROCKS_LOOKUP_H_
