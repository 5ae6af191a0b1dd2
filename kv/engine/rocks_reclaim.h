// Compacts deleted data early, to free disk space and to keep scans fast.
//
// Deleting a span writes only a marker. The data stays in the tables until a compaction meets both,
// which may never happen after a collection was dropped. The thread "reclaim" collects such spans
// and compacts the large ones, one at a time. It also compacts spans in which most keys were
// deleted individually.
//
// RocksDB itself compacts tables with many deletions (see rocks_engine.cc), unless it moves such a
// table unchanged to the last level. The thread rewrites those tables. Work that is lost in a crash
// is left to later compactions. While space is short, the thread purges instead [C-35].
// Thread-safe.

#ifndef RASPUTIN_KV_ENGINE_ROCKS_RECLAIM_H_
#define RASPUTIN_KV_ENGINE_ROCKS_RECLAIM_H_

#include <rocksdb/db.h>

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <thread>
#include <utility>

#include "kv/engine/rocks_files.h"
#include "kv/engine/rocks_purge.h"
#include "kv/engine/rocks_write_back.h"

namespace rasputin::kv {

class RocksReclaim {
 public:
  // Spans that occupy less than `span_bytes_min` in tables are left to ordinary compactions. The
  // pointers must outlive this object.
  RocksReclaim(rocksdb::DB* db, WriteBack* write_back, FileWaits* waits, uint64_t span_bytes_min);
  ~RocksReclaim();  // Stop must have returned true.

  // Reports that the keys in [begin, end) were deleted. Does not block.
  void Add(std::string begin, std::string end);
  // Reports that one key was deleted. Does not block.
  void AddKey(const std::string& key);
  // Makes the thread look for tables with many deletions for a while. Does not block.
  void LookForDeletions();
  // Reports whether the disk is full or nearly so. Does not block.
  void SetShortOfSpace(bool is_short);
  // Cancels the running compaction and ends the thread. Returns false if `stuck` returns true
  // before the thread has ended. In that case neither this object nor the database may be
  // destroyed.
  bool Stop(const std::function<bool()>& stuck);

 private:
  using Spans = std::map<std::string, std::string>;  // Maps the begin of each span to its end.

  void Run();
  // Purges a few tables, first where `spans` were deleted. Returns whether work is left.
  bool Purge(const Spans& spans);
  void Compact(const std::string& begin, const std::string& end);
  // Takes the spans of individually deleted keys once they have been collected for long enough. The
  // caller holds `mutex_`.
  Spans TakeDeleted();
  uint64_t BytesInTables(const std::string& begin, const std::string& end) const;
  // Returns whether live rows take less than half of the span's bytes. Returns false if finding
  // that out would take too much reading.
  bool IsMostlyDeleted(const std::string& begin, const std::string& end) const;
  void CompactTablesWithManyDeletions();

  rocksdb::DB* const db_;
  WriteBack* const write_back_;
  FileWaits* const waits_;
  const uint64_t span_bytes_min_;
  std::atomic<bool> stopping_{false};
  RocksPurge purge_;  // Only the thread uses it.
  std::mutex mutex_;
  std::condition_variable wake_;
  std::condition_variable ended_;
  bool has_ended_ = false;
  bool is_short_ = false;
  int purge_rounds_left_ = 0;  // Purging goes on for this many rounds without work.
  Spans spans_;                // The deleted spans, which are disjoint.
  // The lowest and highest deleted key for each key prefix, that is, for each collection.
  std::map<std::string, std::pair<std::string, std::string>> deleted_;
  int rounds_collected_ = 0;   // The rounds for which `deleted_` has been collecting.
  int table_checks_left_ = 0;  // The remaining rounds that look for tables with many deletions.
  std::thread thread_;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_ROCKS_RECLAIM_H_
