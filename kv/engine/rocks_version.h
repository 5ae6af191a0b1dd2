// Holds the differences between the interfaces of RocksDB 7.8 and of 9.10 or later.
//
// Guards that only one side needs stand where they act, under `if constexpr (kIsRocksDb7)`.
// kv/engine/README.md lists them.

#ifndef RASPUTIN_KV_ENGINE_ROCKS_VERSION_H_
#define RASPUTIN_KV_ENGINE_ROCKS_VERSION_H_

#include <rocksdb/db.h>
#include <rocksdb/table.h>
#include <rocksdb/version.h>

#include <memory>
#include <string>
#include <utility>

#if ROCKSDB_MAJOR == 7 && ROCKSDB_MINOR == 8
#include <rocksdb/cache.h>
#elif ROCKSDB_MAJOR * 100 + ROCKSDB_MINOR >= 910
#include <rocksdb/advanced_cache.h>
#else
#error "The engine needs RocksDB 7.8, or 9.10 or later. Build with RASPUTIN_TOOLCHAIN=locked."
#endif

namespace rasputin::kv {

inline constexpr bool kIsRocksDb7 = ROCKSDB_MAJOR == 7;
// Whether opening a database compares the size of each table with the manifest.
inline constexpr bool kRocksDbChecksTableSizes = ROCKSDB_MAJOR < 10;
// Whether an ingest may have several tables. Debian 13's build has an assertion that wrongly fails
// if two of them lie on both sides of a running compaction.
inline constexpr bool kRocksDbIngestsSeveralTables = ROCKSDB_MAJOR != 9;

inline rocksdb::Status OpenDatabase(const rocksdb::Options& options, const std::string& path,
                                    std::unique_ptr<rocksdb::DB>* db, bool read_only = false) {
#if ROCKSDB_MAJOR < 10
  rocksdb::DB* opened = nullptr;
#else
  std::unique_ptr<rocksdb::DB> opened;
#endif
  rocksdb::Status status = read_only ? rocksdb::DB::OpenForReadOnly(options, path, &opened)
                                     : rocksdb::DB::Open(options, path, &opened);
  *db = std::unique_ptr<rocksdb::DB>(std::exchange(opened, nullptr));
  return status;
}

// Undoes one call of DisableFileDeletions.
inline rocksdb::Status EnableFileDeletions(rocksdb::DB* db) {
#if ROCKSDB_MAJOR == 7
  return db->EnableFileDeletions(/*force=*/false);
#else
  return db->EnableFileDeletions();
#endif
}

// The base of a factory of tables whose Inner() is another such factory.
class TableFactoryWrapper : public rocksdb::TableFactory {
#if ROCKSDB_MAJOR > 7
 public:
  // RocksDB needs a copy only to change options, which the engine never does.
  std::unique_ptr<rocksdb::TableFactory> Clone() const override {
    return static_cast<const rocksdb::TableFactory*>(Inner())->Clone();
  }
#endif
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_ROCKS_VERSION_H_
