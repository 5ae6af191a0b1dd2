// Frees the space of dead rows on a disk that has no room for ordinary compactions [C-35].
//
// An ordinary compaction must bring a deletion down to its row, and needs room for all tables on
// the way. A purge rewrites one table in its own level, and a compaction filter leaves out the rows
// that newer tables hide. It finds such tables by sampling, so a restart loses nothing. Only one
// thread may use the class.

#ifndef RASPUTIN_KV_ENGINE_ROCKS_PURGE_H_
#define RASPUTIN_KV_ENGINE_ROCKS_PURGE_H_

#include <rocksdb/db.h>
#include <rocksdb/options.h>

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "kv/engine/rocks_files.h"

namespace rasputin::kv {

class RocksPurge {
 public:
  // Installs the filter, which no other compaction uses. Call it before the database is opened.
  static void Configure(rocksdb::Options* options);

  // Both must outlive the object.
  RocksPurge(rocksdb::DB* db, FileWaits* waits) : db_(db), waits_(waits) {}

  // Has the tables that overlap the spans sampled again, and before all others. The map leads from
  // the begin of each span to its end.
  void Suspect(const std::map<std::string, std::string>& spans);
  // Has all tables sampled again.
  void Reset() { sampled_.clear(); }
  // Samples one table, and purges it if that pays. Returns false if there is nothing to do for now.
  bool Step();

 private:
  bool HasManyDeadRows(const rocksdb::LiveFileMetaData& table) const;
  bool Rewrite(const rocksdb::LiveFileMetaData& table);

  rocksdb::DB* const db_;
  FileWaits* const waits_;
  // These hold the numbers of tables.
  std::set<uint64_t> sampled_;
  std::set<uint64_t> suspects_;
  std::set<uint64_t> postponed_;  // Their purge has failed, and is repeated after the others.
  // A failed purge takes most of the free space for a while, so the pause before its repeat grows.
  int pause_steps_ = 1;
  int idle_steps_ = 0;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_ROCKS_PURGE_H_
