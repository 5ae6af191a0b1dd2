// Has RocksDB compact soon what was deleted, for the space and for those who must pass it.
//
// A span is deleted by one row, and what it covers stays in the tables until a compaction meets
// both; behind a drop nothing may ever cause one. A thread, "reclaim", gathers such spans and has
// those compacted that hold much, one after another, beside RocksDB's own compactions. It does the
// same where single keys were deleted, if little else is left there. RocksDB's own compactions take
// care of tables with many deletions of single keys (rocks_engine.cc), except where such a table
// moves to the last level as it is; there the thread has it written anew. What a crash forgets is
// left to later compactions. Thread-safe.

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

namespace rasputin::kv {

class RocksReclaim {
 public:
  // Spans with less than `worth_bytes` in tables are left to the usual compactions. `db` outlives
  // it.
  RocksReclaim(rocksdb::DB* db, uint64_t worth_bytes);
  ~RocksReclaim();  // After Stop.

  // The keys from `begin` to before `end` were deleted. Does not wait.
  void Add(std::string begin, std::string end);
  // A key was deleted. Does not wait.
  void AddKey(const std::string& key);
  // Many single keys were deleted. Does not wait.
  void LookForDeletions();
  // Breaks off what is under way and ends the thread. False: RocksDB does not let go of it, and
  // `stuck` says so; then neither this object nor the database may be destroyed.
  bool Stop(const std::function<bool()>& stuck);

 private:
  using Spans = std::map<std::string, std::string>;  // Ends by begins.

  void Run();
  void Compact(const std::string& begin, const std::string& end);
  // The spans of deleted keys, once they were gathered for long enough. Under `mutex_`.
  Spans TakeDeleted();
  uint64_t BytesInTables(const std::string& begin, const std::string& end) const;
  // Whether what is left takes less than half of the span's bytes; false if that is much to read.
  bool IsMostlyDeleted(const std::string& begin, const std::string& end) const;
  void CompactCrowdedTables();

  rocksdb::DB* const db_;
  const uint64_t worth_bytes_;
  std::atomic<bool> stopping_{false};
  std::mutex mutex_;
  std::condition_variable wake_;
  std::condition_variable ended_;
  bool has_ended_ = false;
  Spans spans_;  // Disjoint.
  // First and last deleted key, by how both begin: a collection has spans of its own.
  std::map<std::string, std::pair<std::string, std::string>> deleted_;
  int gathered_ = 0;    // So many rounds.
  int looks_left_ = 0;  // At the tables.
  std::thread thread_;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_ROCKS_RECLAIM_H_
