// See rocks_caches.h.

#include "kv/engine/rocks_caches.h"

#include <optional>
#include <utility>

#include "kv/engine/rocks_read_watch.h"

namespace rasputin::kv {
namespace {

// The block cache has only four shards: the row cache takes most lookups, and each shard must be
// large enough for its hot blocks.
constexpr int kCacheShardBits = 2;
// Partitions are expected to take one byte for this many of their table.
constexpr uint64_t kTableBytesPerPinnedByte = 32;

}  // namespace

RocksCaches::RocksCaches(uint64_t budget_bytes, rocksdb::BlockBasedTableOptions table)
    : budget_bytes_(budget_bytes),
      blocks_(rocksdb::NewLRUCache(budget_bytes, kCacheShardBits)),
      rows_(budget_bytes / 4 * 3,
            [this](uint64_t row_bytes) { blocks_->SetCapacity(budget_bytes_ - row_bytes); }) {
  table.block_cache = blocks_;
  unpinned_.reset(rocksdb::NewBlockBasedTableFactory(table));
  table.metadata_cache_options.partition_pinning = rocksdb::PinningTier::kAll;
  pinned_.reset(rocksdb::NewBlockBasedTableFactory(table));
}

rocksdb::Status RocksCaches::NewTableReader(const rocksdb::ReadOptions& read,
                                            const rocksdb::TableReaderOptions& options,
                                            std::unique_ptr<rocksdb::RandomAccessFileReader>&& file,
                                            uint64_t file_bytes,
                                            std::unique_ptr<rocksdb::TableReader>* reader,
                                            bool prefetch) const {
  const uint64_t quarter = budget_bytes_ / 4;
  const uint64_t wanted = blocks_->GetPinnedUsage() + file_bytes / kTableBytesPerPinnedByte;
  const bool pins = wanted <= quarter;
  if (!pins) all_pinned_ = false;
  // Blocks keep at least an eighth of the budget, or a quarter if partitions must share it.
  rows_.SetLimit(all_pinned_ ? 3 * quarter - wanted / 2 : 2 * quarter);
  // A start opens tables in threads that have no watch.
  std::optional<ReadWatch> watch;
  if (!ReadWatch::active()) watch.emplace();
  const rocksdb::TableFactory& factory = pins ? *pinned_ : *unpinned_;
  return ReadWatch::Judge(
      factory.NewTableReader(read, options, std::move(file), file_bytes, reader, prefetch));
}

}  // namespace rasputin::kv
