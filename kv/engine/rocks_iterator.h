// An iterator over a RocksDB engine that never mistakes a failed read for the end of the rows.
//
// Each move runs under a ReadWatch. After a failure the iterator stays failed, because RocksDB
// might not report the failure a second time. Only one thread at a time may use it, and the
// database must outlive it.

#ifndef RASPUTIN_KV_ENGINE_ROCKS_ITERATOR_H_
#define RASPUTIN_KV_ENGINE_ROCKS_ITERATOR_H_

#include <rocksdb/db.h>
#include <rocksdb/iterator.h>
#include <rocksdb/slice.h>

#include <cstdint>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "kv/engine/engine.h"

namespace rasputin::kv {

class RocksIterator : public EngineIterator {
 public:
  // See Engine::NewPausingIterator. If `passes_max` is 0, the iterator never pauses.
  // Without `fill_cache`, the blocks that it reads do not enter the block cache. Without a
  // `snapshot`, it shows the newest tables.
  RocksIterator(rocksdb::DB* db, absl::string_view begin, absl::string_view end,
                uint64_t passes_max, bool fill_cache = true,
                const rocksdb::Snapshot* snapshot = nullptr);

  void Seek(absl::string_view key) override;
  bool Valid() const override { return failure_.ok() && rows_->Valid(); }
  void Next() override;
  absl::string_view key() const override;
  absl::string_view value() const override;
  absl::Status status() const override;
  uint64_t passed() const override { return passed_; }
  std::string paused_at() const override;

 private:
  bool Paused() const;

  const std::string begin_;
  const std::string end_;
  const rocksdb::Slice begin_slice_;
  const rocksdb::Slice end_slice_;
  std::unique_ptr<rocksdb::Iterator> rows_;  // Null if creating the iterator failed.
  rocksdb::Status failure_;
  uint64_t passed_ = 0;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_ROCKS_ITERATOR_H_
