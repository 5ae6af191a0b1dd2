// Divides one budget of memory among rows, the partitions of indexes and filters, and blocks.
//
// A cached row saves several times as much as a cached block, so rows may take three quarters.
// Tables pin their partitions while those take less than a quarter, and rows yield to them. Blocks
// have the rest. The class stands in for RocksDB's factory of tables, because it decides about
// pinning whenever a table is opened. Thread-safe.

#ifndef RASPUTIN_KV_ENGINE_ROCKS_CACHES_H_
#define RASPUTIN_KV_ENGINE_ROCKS_CACHES_H_

#include <rocksdb/cache.h>
#include <rocksdb/table.h>

#include <atomic>
#include <cstdint>
#include <memory>

#include "kv/engine/rocks_row_cache.h"
#include "kv/engine/rocks_version.h"

namespace rasputin::kv {

class RocksCaches final : public TableFactoryWrapper {
 public:
  // `table` has all options but the block cache and the pinning of partitions.
  RocksCaches(uint64_t budget_bytes, rocksdb::BlockBasedTableOptions table);

  RowCache* rows() const { return &rows_; }
  // Returns true until a table has been opened whose partitions did not fit.
  bool AllPinned() const { return all_pinned_; }

  const char* Name() const override { return unpinned_->Name(); }
  const Customizable* Inner() const override { return unpinned_.get(); }
  using TableFactory::NewTableReader;
  rocksdb::Status NewTableReader(const rocksdb::ReadOptions& read,
                                 const rocksdb::TableReaderOptions& options,
                                 std::unique_ptr<rocksdb::RandomAccessFileReader>&& file,
                                 uint64_t file_bytes, std::unique_ptr<rocksdb::TableReader>* reader,
                                 bool prefetch) const override;
  rocksdb::TableBuilder* NewTableBuilder(const rocksdb::TableBuilderOptions& options,
                                         rocksdb::WritableFileWriter* file) const override {
    return unpinned_->NewTableBuilder(options, file);
  }
  bool IsDeleteRangeSupported() const override { return unpinned_->IsDeleteRangeSupported(); }

 private:
  const uint64_t budget_bytes_;
  const std::shared_ptr<rocksdb::Cache> blocks_;  // It also holds the partitions.
  mutable RowCache rows_;
  std::unique_ptr<rocksdb::TableFactory> unpinned_;
  std::unique_ptr<rocksdb::TableFactory> pinned_;
  mutable std::atomic<bool> all_pinned_{true};
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_ROCKS_CACHES_H_
