// Checks the files of tables: new ones against what was written, and old ones by their checksums.
//
// The functions are thread-safe. None of them decides that a store is damaged.

#ifndef RASPUTIN_KV_ENGINE_ROCKS_VERIFY_H_
#define RASPUTIN_KV_ENGINE_ROCKS_VERIFY_H_

#include <rocksdb/db.h>
#include <rocksdb/file_system.h>
#include <rocksdb/status.h>

#include <cstdint>
#include <memory>
#include <string>

namespace rasputin::kv {

// Checks all blocks of a table, past the page cache. A corruption counts only if a second pass
// finds one too [C-31].
rocksdb::Status VerifyTable(const std::string& path);

// Returns PathNotFound or Corruption if a table in use is missing or has the wrong size.
rocksdb::Status CheckTableSizes(rocksdb::DB* db);

// Returns whether a table that no manifest lists yet is corrupt or gone, and reports that glitch.
bool IsSpoilt(const std::string& path);

// Reads a new table back, and compares it with what was appended [C-32]. Not thread-safe.
class ReadBack {
 public:
  ReadBack(std::unique_ptr<rocksdb::FSRandomAccessFile> file, std::string path);

  void NoteAppended(const rocksdb::Slice& data);
  // Checks the bytes since the last call. A difference is a glitch.
  rocksdb::IOStatus Check();

 private:
  const std::unique_ptr<rocksdb::FSRandomAccessFile> file_;
  const std::string path_;
  uint64_t checked_bytes_ = 0;
  uint64_t appended_bytes_ = 0;
  uint32_t checksum_ = 0;  // It covers the bytes that are not checked yet.
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_ROCKS_VERIFY_H_
